using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership;

/// <summary>
/// Runs `kvctl cluster rotate-key`. First all members learn the new key. Then the old one only admits clients, until an operator ends it. A repeated command
/// continues an interrupted one.
/// </summary>
internal sealed class KeyRotation(NodeLifecycle lifecycle, IPlatform platform, ILogger log)
{
    /// <exception cref="KvException">The step is out of order, or the topology cannot be changed now.</exception>
    public async Task RunAsync(ChangeKeyRequest request, ClusterFile cluster, KvNode node)
    {
        var (secrets, isKnownToMembers) = (cluster.Secrets, cluster.Topology.IsOldKeyForClients);
        if (secrets.Length == 1 && request.EndsOlder) throw Invalid("the cluster has only one key. First 'sudo kvctl cluster rotate-key' makes another one");
        if (request.EndsOlder != isKnownToMembers)
        {
            throw Invalid(request.EndsOlder ? "not all members know the new key yet: repeat 'sudo kvctl cluster rotate-key' first"
                : "the cluster has a new key already. When all clients know it, 'sudo kvctl cluster rotate-key --finish' ends the old one");
        }

        if (secrets.Length == 1)
        {
            secrets = [secrets[0], platform.NewClusterSecret()];
            await ChangeAsync(node, new ChangeRequest.ChangeSecrets(secrets, IsOldForClients: false));
        }

        await ChangeAsync(node, new ChangeRequest.ChangeSecrets(request.EndsOlder ? [secrets[^1]] : secrets, IsOldForClients: !request.EndsOlder));
        log.LogWarning("an operator {Act}", request.EndsOlder ? "ended the old key of the cluster" : "gave the cluster a new key");
    }

    private static KvException Invalid(string message) => new(KvError.InvalidRequest, message);

    private async Task ChangeAsync(KvNode node, ChangeRequest.ChangeSecrets change)
    {
        var version = lifecycle.Cluster!.Topology.Version;
        await AwaitedChange.MakeAsync(node.Coordinator, change, platform.Clock);
        await platform.WaitUntilAsync(() => lifecycle.Cluster!.Topology.Version != version, AwaitedChange.ArrivesWithin);
    }
}
