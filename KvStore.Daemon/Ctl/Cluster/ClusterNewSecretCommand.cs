using System.CommandLine;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Cluster.Documents;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`cluster new-secret`: draws the secret for a cluster that does not exist yet. It contacts no node.</summary>
internal sealed class ClusterNewSecretCommand() : CtlCommand("new-secret", "print a random secret for cluster.secret_file", "kvctl cluster new-secret")
{
    public override string Details =>
        "Nodes with this secret and the same cluster.members bootstrap a cluster without a command. "
        + "The secret gives full access.";

    public override bool UsesCluster => false;

    public override Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var secret = SecretFile.Draw();
        context.Print(SecretDocument.Json(secret), SecretDocument.Text(secret));
        return Task.FromResult(ExitCode.Done);
    }
}
