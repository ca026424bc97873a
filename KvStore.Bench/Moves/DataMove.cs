using KvStore.Bench.Peers.Kvd;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Bench.Moves;

/// <summary>A change of the cluster, followed until the data is where it should be.</summary>
internal static class DataMove
{
    private static readonly TimeSpan LookEvery = TimeSpan.FromMilliseconds(100);

    /// <param name="cluster">A cluster in which no data is moving.</param>
    /// <param name="begin">Orders the change.</param>
    /// <param name="look">Is called repeatedly while the data moves.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    public static async Task RunAsync(KvdCluster cluster, Func<Task> begin, Action look, CancellationToken cancellation)
    {
        await using KvClient client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = cluster.Endpoints, CoordinatorOnly = true }, cancellation);
        ulong before = (await client.Admin.TopologyAsync(cancellation: cancellation)).Version;
        await begin();
        while (!HasEnded(await client.Admin.TopologyAsync(cancellation: cancellation), before))
        {
            look();
            await Task.Delay(LookEvery, cancellation);
        }
    }

    /// <summary>The node that answers may not know of the change yet.</summary>
    private static bool HasEnded(TopologyReply topology, ulong before) =>
        topology.Operations.Any(operation => operation.Id > before) && !topology.Operations.Any(static operation => operation.IsOpen);
}
