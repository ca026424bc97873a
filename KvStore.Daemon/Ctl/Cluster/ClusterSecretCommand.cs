using System.CommandLine;
using KvStore.Daemon.Ctl.Cluster.Documents;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`cluster secret`: prints the secret of the local node's cluster.</summary>
internal sealed class ClusterSecretCommand() : CtlCommand("secret", "print the cluster's secret, for cluster.secret_file", "sudo kvctl cluster secret")
{
    public override string Details =>
        "The secret gives full access. Keep a copy apart from the hosts: a new cluster with this secret accepts the "
        + "old connection strings once you restore a snapshot. During 'kvctl cluster rotate-key', this prints the new "
        + "secret.";

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var secret = await client.Admin.SecretAsync(cancellation: context.Interrupted);
        context.Print(SecretDocument.Json(secret), SecretDocument.Text(secret));
        return ExitCode.Done;
    }
}
