using System.Buffers;
using System.Text;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Shouldly;

namespace KvStore.Tests.Simulation;

/// <summary>Clients that do not retry, and narrow disks. A sync writes up to 1 MiB, so its time sets the bandwidth.</summary>
internal static class OpenLoad
{
    public const long Ms = 1_000_000;
    public const int SyncMs = 100;
    public const int ValueBytes = 32 << 10;
    public const int Capacity = 300;

    public static readonly NodeOptions Options =
        SimCluster.SmallOptions with { WalSegmentBytes = 16 << 20, WalRetentionBytes = 64 << 20, MemTableBytes = 16 << 20 };

    public static readonly Author Shop = new(AuthorKind.Token, "shop", "");

    public static void MustBeApplied(List<SimReply> replies) =>
        replies.Select(reply => $"{reply}").Distinct().ShouldBe([nameof(FrameType.WriteReply)]);

    /// <summary>Some of the replies name the cause, and their node has counted it.</summary>
    public static void MustBeRefused(SimCluster cluster, IEnumerable<SimReply> replies, OverloadCause cause)
    {
        var told = replies.Where(reply => reply.Error is { Code: KvError.Overloaded, Outcome: not Outcome.Unknown })
            .Select(reply => reply.Error!.Message).ToHashSet();
        cluster.Running.Where(node => node.Counters.Refusals[cause.Number] > 0)
            .Select(node => cause.MessageOn(node.Coordinator.ThisNode.Member.Name))
            .ShouldContain(message => told.Contains(message), $"{cause}: {string.Join("; ", told)}");
    }

    public static Func<byte[], WriteOperation> Put(int bytes)
    {
        var value = new byte[bytes];
        return key => new WriteOperation(WriteKind.Put, key, value);
    }

    /// <summary>Schedules writes to all nodes in turn. The list grows as they are sent.</summary>
    public static List<SimReply> Send(
        SimCluster cluster, int perSecond, int seconds, Func<byte[], WriteOperation> operation, WriteMode mode = WriteMode.Strong,
        ulong host = 1, Author? author = null, int timeoutMs = 5_000)
    {
        var (replies, body) = (new List<SimReply>(), new ArrayBufferWriter<byte>());
        for (var i = 0; i < perSecond * seconds; i++) cluster.World.After(i * 1_000 * Ms / perSecond, SendOne);
        return replies;

        void SendOne()
        {
            body.ResetWrittenCount();
            WriteRequest.Encode(body, mode, [operation(Encoding.UTF8.GetBytes($"k{replies.Count % 100}"))]);
            replies.Add(cluster.Send(
                1 + (replies.Count % 3), FrameType.Write, body.WrittenSpan.ToArray(), timeoutMs, new ClientAddress(host, 1), author ?? Shop));
        }
    }

    public static SimCluster WithSyncs(params int[] ms) => new SimCluster(1, 3, 16, Options).Led(12_000 * Ms).WithSyncs(ms);

    public static List<ulong> Terms(SimCluster cluster) => [.. cluster[1].Replicas.Select(replica => replica.Raft.Term.Value)];
}
