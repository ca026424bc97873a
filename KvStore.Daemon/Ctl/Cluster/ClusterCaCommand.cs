using System.CommandLine;
using KvStore.Daemon.Ctl.Cluster.Documents;
using KvStore.Protocol.Client;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`cluster ca`: prints the certificate with which HTTP clients verify the nodes.</summary>
internal sealed class ClusterCaCommand() : CtlCommand("ca", "print the CA certificate that verifies the HTTP API", "kvctl cluster ca")
{
    public override string Details =>
        "The certificate verifies all nodes, and never expires. Its signature may differ between two calls; its key "
        + "does not. Any token may run this command. During 'kvctl cluster rotate-key' it prints two certificates; the "
        + "nodes use the old one until --finish. Give the output to each client program. "
        + "Never add it to a system's trust store, because every node can issue certificates for any name.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var pem = await client.Admin.CaCertificatesAsync(cancellation: context.Interrupted);
        context.Print(AuthorityDocument.Json(pem), pem);
        return ExitCode.Done;
    }
}
