using System.Text;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>Batches whose keys lie in several partitions.</summary>
[TestFixture]
internal sealed class BatchTests
{
    private static readonly string[] Keys = [.. Enumerable.Range(0, 40).Select(i => $"k{i}")];

    [Test]
    public void Are_refused_unless_each_partition_may_have_its_own_outcome()
    {
        using var cluster = Led(1);
        var refusal = cluster.Await(Send(cluster, 1, perPartition: false, [.. Keys.Select(key => Put(key))])).Error!;
        (refusal.Code, refusal.Outcome).ShouldBe((KvError.InvalidRequest, Outcome.NotApplied));
        refusal.Message.ShouldContain("an outcome per partition");
        cluster.Await(cluster.Get(2, Keys[0])).Value.ShouldBeNull();
    }

    [Test]
    public void Name_the_operation_whose_condition_did_not_hold()
    {
        using var cluster = Led(5);
        cluster.Await(cluster.Put(1, "{a}2", "there"));
        var refusal = cluster.Await(Send(
            cluster, 2, perPartition: false, [Put("{a}1"), Put("{a}2") with { Condition = WriteCondition.IfAbsent }, Put("{a}3")])).Error!;
        (refusal.Code, refusal.Operation, refusal.CurrentRevision is { IsNone: false }).ShouldBe((KvError.ConditionFailed, (ushort?)1, true));
    }

    [TestCase(WriteMode.Strong)]
    [TestCase(WriteMode.Fast)]
    public void Tell_of_every_operation_in_their_order(WriteMode mode)
    {
        using var cluster = Led(2);
        var results = Results(cluster.Await(Send(cluster, 1, perPartition: true, [.. Keys.Select(key => Put(key))], mode)));
        results.Select(r => r.Partition).ShouldBe(Keys.Select(key => cluster.PartitionOf(key).Value));
        results.ShouldAllBe(r => r.Outcome == Outcome.Applied && r.Achieved == mode && !r.Revision.IsNone);
        foreach (var key in Keys) cluster.Await(cluster.Get(3, key)).Value.ShouldBe($"value of {key}");
    }

    [Test]
    public void Take_effect_in_each_partition_as_a_whole_or_not_at_all()
    {
        using var cluster = Led(3);
        cluster.Await(cluster.Put(1, Keys[0], "there"));
        var failing = cluster.PartitionOf(Keys[0]);
        var results = Results(cluster.Await(Send(
            cluster, 2, perPartition: true,
            [.. Keys.Select(key => Put(key) with { Condition = key == Keys[0] ? WriteCondition.IfAbsent : WriteCondition.None })])));
        (results.Count(r => r.FailedHere), results[0].FailedHere, results[0].Revision.IsNone).ShouldBe((1, true, false));
        for (var i = 0; i < Keys.Length; i++)
        {
            var failed = cluster.PartitionOf(Keys[i]) == failing;
            (results[i].Error, results[i].Outcome).ShouldBe(failed ? (KvError.ConditionFailed, Outcome.NotApplied) : (KvError.None, Outcome.Applied));
            if (failed && i > 0) results[i].Message.ShouldStartWith("operation 0, of the same partition, failed");
            cluster.Await(cluster.Get(3, Keys[i])).Value.ShouldBe(i == 0 ? "there" : failed ? null : $"value of {Keys[i]}");
        }
    }

    [Test]
    public void Say_of_which_operations_the_outcome_is_not_known()
    {
        using var cluster = Led(4);
        var leaders = Keys.ToDictionary(key => key, cluster.LeaderOf);
        var reply = Send(cluster, 1, perPartition: true, [.. Keys.Select(key => Put(key))]);
        cluster.Crash(2); // what has been forwarded to it may have been taken
        var results = Results(cluster.Await(reply));
        for (var i = 0; i < Keys.Length; i++)
            if (leaders[Keys[i]] == 2) results[i].Outcome.ShouldBe(Outcome.Unknown);
        results.Select(r => r.Outcome).Distinct().Count().ShouldBe(2);
    }

    [Test]
    public void Name_the_nodes_that_a_part_lacks()
    {
        using var cluster = Led(6);
        cluster.Crash(2);
        cluster.Crash(3);
        cluster.World.RunFor(3_000_000_000);
        var results = Results(cluster.Await(Send(cluster, 1, perPartition: true, [Put(Keys[0]), Put(Keys[1])])));
        results.ShouldAllBe(r => r.Error == KvError.NoQuorum && r.Outcome == Outcome.NotApplied);
        foreach (var result in results) result.Missing.ShouldNotBeNull().ShouldBe([new MissingNode(2, "down"), new MissingNode(3, "down")], ignoreOrder: true);
    }

    private static SimCluster Led(ulong seed) => new SimCluster(seed).Led();

    private static WriteOperation Put(string key) => new(WriteKind.Put, Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes($"value of {key}"));

    private static SimReply Send(SimCluster cluster, int node, bool perPartition, WriteOperation[] operations, WriteMode mode = WriteMode.Strong)
    {
        return cluster.Send(node, FrameType.Write, body => WriteRequest.Encode(body, mode, operations, perPartition));
    }

    private static WriteResult[] Results(SimReply reply)
    {
        reply.Type.ShouldBe(FrameType.WriteReply, $"{reply}");
        return WriteReply.Decode(reply.Body);
    }
}
