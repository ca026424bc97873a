using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Hosts;

namespace KvStore.Tests.Simulation.Ageing;

/// <summary>The steps that the checks of an aged cluster share. Each runs the world.</summary>
internal static class AgedCluster
{
    public const long SecondNs = 1_000_000_000;
    public const long DayMs = 86_400_000;

    public static long TrueMs(this SimCluster cluster) => new SimClock(cluster.World).WallMs;

    /// <summary>Returns a running node. Any member may have been removed after a long suspension.</summary>
    public static int Contact(this SimCluster cluster) => cluster.Running.First().Self.Value;

    public static SimHost[] RunningHosts(this SimCluster cluster) => [.. cluster.Hosts.Where(one => one.Node != null)];

    /// <summary>Skips some time, and then lives for a few heartbeats.</summary>
    public static void Pass(this SimCluster cluster, long ms)
    {
        cluster.World.Skip(ms * 1_000_000);
        cluster.World.RunFor(4 * cluster.Options.HeartbeatNs);
    }

    /// <summary>Lets one round of garbage collection pass.</summary>
    public static void PassRound(this SimCluster cluster) => cluster.Pass(cluster.Options.GcHorizonIntervalMs);

    /// <summary>Makes a strong write of each operation, a few at a time. All must succeed.</summary>
    public static void Write(this SimCluster cluster, params IEnumerable<WriteOperation> operations)
    {
        foreach (var some in operations.Chunk(32))
            foreach (var reply in Array.ConvertAll(some, Send)) cluster.BodyOf(reply);

        SimReply Send(WriteOperation operation) => cluster.Send(
            cluster.Contact(), FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, [operation]), 30_000);
    }

    /// <summary>Reads keys from a quorum.</summary>
    public static ReadResult[] Read(this SimCluster cluster, IEnumerable<ReadOnlyMemory<byte>> keys) =>
    [
        .. keys.Select(key => new GetKey(key, WireRevision.None)).Chunk(32).SelectMany(some => GetReply.Decode(
            cluster.BodyOf(cluster.Send(
                cluster.Contact(), FrameType.Get, body => GetRequest.Encode(body, ReadConsistency.Quorum, some))))),
    ];
}
