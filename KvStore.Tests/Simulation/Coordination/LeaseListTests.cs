using System.Text;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Coordination;

/// <summary>Any node shows the leases of a partition, and the holders of its locks.</summary>
[TestFixture]
internal sealed class LeaseListTests
{
    private const long Second = 1_000_000_000;
    private const string Lock = "{t}lock";

    private static readonly TimeSpan Minute = TimeSpan.FromMinutes(1);

    [Test]
    public void A_lock_is_listed_with_its_holder_its_fencing_token_and_its_remaining_time()
    {
        using var cluster = new SimCluster(1).Led(3 * Second);
        var acquired = Write(cluster, WriteOperation.Grant(Utf8(Lock), 7, Minute), Put(Lock, 7, "host1"), Put("{t}a", 7), Put("{t}b", 7), Put("{t}c", 7));
        cluster.Await(cluster.Put(1, "{t}b", "detached"));
        Write(cluster, new WriteOperation(WriteKind.Delete, Utf8("{t}c")));
        cluster.World.RunFor(20 * Second);
        for (var node = 1; node <= 3; node++)
        {
            var lease = List(cluster, node).Leases.ShouldHaveSingleItem();
            (lease.Id, Text(lease.Name), lease.TtlMs, (int)lease.Keys, lease.Fence, Text(lease.Value))
                .ShouldBe((7UL, Lock, 60_000UL, 2, acquired.Ticks, "host1"));
            lease.RemainingMs.ShouldBeInRange(38_000UL, 40_500UL);
        }

        cluster.Running.Sum(node => node.Report().Leases).ShouldBe(1L, "only the primary counts it");
        Write(cluster, WriteOperation.Renew(Utf8(Lock), 7));
        List(cluster, 1).Leases[0].RemainingMs.ShouldBeGreaterThan(59_000UL);

        cluster.Await(cluster.Put(1, Lock, "overwritten"));
        var broken = List(cluster, 1).Leases.ShouldHaveSingleItem();
        ((int)broken.Keys, broken.Fence, Text(broken.Value)).ShouldBe((1, 0UL, ""));

        Write(cluster, WriteOperation.Revoke(Utf8(Lock), 7));
        List(cluster, 1).Leases.ShouldBeEmpty();
        cluster.Await(cluster.Send(1, FrameType.Leases, new LeasesRequest(16).Encode)).Error!.Code.ShouldBe(KvError.InvalidRequest);
    }

    [Test]
    public void Only_names_with_the_prefix_are_listed_and_a_long_value_is_truncated()
    {
        using var cluster = new SimCluster(1).Led(3 * Second);
        Write(cluster, WriteOperation.Grant(Utf8(Lock), 1, Minute), Put(Lock, 1, new string('v', 70_000)));
        Write(cluster, WriteOperation.Grant(Utf8("{t}web"), 2, Minute));
        List(cluster, 1, "{t}l").Leases.ShouldHaveSingleItem().Value.Length.ShouldBe(LeaseInfo.ValueBytes);
        List(cluster, 1, "{t}w").Leases.ShouldHaveSingleItem().Id.ShouldBe(2UL);
    }

    [Test]
    [Slow]
    public void Leases_with_many_keys_take_several_pages()
    {
        using var cluster = new SimCluster(1).Led(3 * Second);
        for (var id = 1UL; id <= 8; id++)
            Write(cluster, [WriteOperation.Grant(Utf8($"{{t}}{id}"), id, Minute), .. Enumerable.Range(0, 900).Select(i => Put($"{{t}}{id}/{i}", id))]);
        var first = List(cluster, 1);
        var second = List(cluster, 2, from: first.Next);
        (first.Next, second.Next).ShouldBe((7UL, 0UL));
        first.Leases.Concat(second.Leases).Select(lease => ((int)lease.Id, (int)lease.Keys)).ShouldBe(Enumerable.Range(1, 8).Select(id => (id, 900)));
    }

    private static LeasesReply List(SimCluster cluster, int node, string prefix = "", ulong from = 0)
    {
        var reply = cluster.Await(cluster.Send(node, FrameType.Leases, new LeasesRequest(cluster.PartitionOf(Lock).Value, Utf8(prefix), from).Encode));
        reply.Type.ShouldBe(FrameType.LeasesReply, reply.ToString());
        return LeasesReply.Decode(reply.Body);
    }

    private static WireRevision Write(SimCluster cluster, params WriteOperation[] operations)
    {
        var reply = cluster.Await(cluster.Send(1, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, operations)));
        reply.Type.ShouldBe(FrameType.WriteReply, reply.ToString());
        return WriteReply.Decode(reply.Body)[0].Revision;
    }

    private static WriteOperation Put(string key, ulong lease, string value = "") => new(WriteKind.Put, Utf8(key), Utf8(value)) { Lease = lease };

    private static byte[] Utf8(string text) => Encoding.UTF8.GetBytes(text);

    private static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);
}
