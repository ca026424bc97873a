using System.Text;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node.Backup;

/// <summary>Clients copy a partition part by part, and get it as of one moment.</summary>
internal sealed class ExportTests
{
    private const int Records = 40;
    private static readonly string s_large = new('x', 60_000);

    /// <summary>Whichever node is asked, also for the parts that follow.</summary>
    [Test]
    [Slow]
    public void A_copy_shows_a_partition_as_of_one_moment([Range(1, 3)] int asked)
    {
        using var cluster = Filled();
        var first = Ask(cluster, asked, Begin(cluster));
        first.More.ShouldBeTrue();
        for (var i = 0; i < Records; i++)
        {
            var change = i % 2 == 0 ? cluster.Put(1, Key(i), "new") : cluster.Delete(1, Key(i));
            cluster.Await(change).Type.ShouldBe(FrameType.WriteReply);
        }

        var (content, parts) = Rest(cluster, asked, first);
        parts.ShouldBeGreaterThan(2);
        content.ShouldBe(Enumerable.Range(0, Records).Select(i => $"{Key(i)}={i}{s_large}"));
        Rest(cluster, asked, Ask(cluster, asked, Begin(cluster))).Content
            .ShouldBe(Enumerable.Range(0, Records).Where(i => i % 2 == 0).Select(i => $"{Key(i)}=new"));
    }

    [Test]
    public void A_part_cannot_be_had_twice_and_an_idle_export_ends()
    {
        using var cluster = Filled();
        var first = Ask(cluster, 1, Begin(cluster));
        var next = Next(cluster, first, 1);
        Ask(cluster, 1, next);
        cluster.Await(Send(cluster, 1, next)).Error!.Code.ShouldBe(KvError.NotFound);

        var other = Ask(cluster, 1, Begin(cluster));
        cluster.World.RunUntil(() => false, 40_000_000_000);
        cluster.Await(Send(cluster, 1, Next(cluster, other, 1))).Error!.Code.ShouldBe(KvError.NotFound);
    }

    /// <summary>It can hold them open by asking for a part now and then.</summary>
    [Test]
    public void One_host_cannot_have_all_copies()
    {
        using var cluster = Filled();
        SimReply BeginFor(ulong host) => cluster.Await(Send(cluster, 1, Begin(cluster), new ClientAddress(host, 1)));
        for (var i = 0; i < 64; i++) BeginFor(1).Type.ShouldBe(FrameType.ExportReply);
        BeginFor(1).Error!.Code.ShouldBe(KvError.Overloaded);
        cluster.Running.Sum(node => node.Counters.Refusals[OverloadCause.Quota.Number]).ShouldBe(1);
        BeginFor(2).Type.ShouldBe(FrameType.ExportReply);
        cluster.World.RunFor(40_000_000_000);
        BeginFor(1).Type.ShouldBe(FrameType.ExportReply);
    }

    /// <summary>Otherwise a part could take longer than its reader waits, whenever it is asked for.</summary>
    [Test]
    public void Records_that_have_expired_count_towards_the_size_of_a_part()
    {
        using var cluster = Filled(ttlMs: 1_000);
        cluster.World.RunFor(2_000_000_000);
        cluster.Await(cluster.Put(1, "{a}last", "v")).Type.ShouldBe(FrameType.WriteReply);
        var first = Ask(cluster, 1, Begin(cluster));
        first.Records.IsEmpty.ShouldBeTrue();
        first.More.ShouldBeTrue();
        var (content, parts) = Rest(cluster, 1, first);
        parts.ShouldBe(3);
        content.ShouldBe(["{a}last=v"]);
    }

    [Test]
    public void A_partition_that_does_not_exist_is_refused()
    {
        using var cluster = new SimCluster(seed: 3);
        cluster.Await(Send(cluster, 1, new ExportRequest(16))).Error!.Code.ShouldBe(KvError.InvalidRequest);
    }

    /// <summary>Two of three nodes are gone: the third cannot know what was acknowledged.</summary>
    [Test]
    public void Without_a_majority_there_is_no_copy()
    {
        using var cluster = Filled();
        cluster.Kill(2);
        cluster.Kill(3);
        cluster.Await(Send(cluster, 1, Begin(cluster))).Error!.Code.ShouldBeOneOf(KvError.NoQuorum, KvError.DeadlineExceeded);
    }

    /// <summary>One client writes, and nodes die, return and are cut off. A copy that began later shows the newest acknowledged value of every key.</summary>
    [Test]
    public void An_export_has_all_earlier_acknowledged_writes_whichever_node_fails([Range(1, 25)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed).Led();
        var random = new Prng((ulong)seed);
        var possible = Enumerable.Range(0, 4).ToDictionary(Key, _ => new HashSet<string?> { null });
        var copies = 0;
        for (var step = 0; step < 80; step++)
        {
            if (random.Chance(1, 10)) Disturb(cluster, random);
            var asked = Enumerable.Range(1, 3).Where(cluster.IsUp).ElementAt(random.Next(2));
            if (random.Chance(2, 3)) Write(cluster, asked, Key(random.Next(possible.Count)), $"{step}", possible);
            else if (cluster.Await(Send(cluster, asked, Begin(cluster))) is { Type: FrameType.ExportReply } reply)
            {
                var content = Rest(cluster, asked, ExportReply.Decode(reply.Body)).Content
                    .ToDictionary(record => record.Split('=')[0], record => record.Split('=')[1]);
                foreach (var (key, values) in possible) values.ShouldContain(content.GetValueOrDefault(key), $"{key} in step {step}");
                copies++;
            }
        }

        copies.ShouldBeGreaterThan(5);
    }

    /// <summary>Kills a node, cuts it off from the others, or heals all faults.</summary>
    private static void Disturb(SimCluster cluster, Prng random)
    {
        cluster.Network.Heal();
        var node = random.Next(1, 4);
        if (Enumerable.Range(1, 3).FirstOrDefault(n => !cluster.IsUp(n)) is var down and not 0) cluster.Restart(down);
        else if (random.Chance(1, 2)) cluster.Kill(node);
        else foreach (var other in Enumerable.Range(1, 3).Where(n => n != node))
        {
            cluster.Network.Cut(new NodeId((ushort)node), new NodeId((ushort)other));
            cluster.Network.Cut(new NodeId((ushort)other), new NodeId((ushort)node));
        }
    }

    private static void Write(SimCluster cluster, int asked, string key, string value, Dictionary<string, HashSet<string?>> possible)
    {
        var reply = cluster.Await(cluster.Put(asked, key, value, timeoutMs: 2_000));
        if (reply.Type == FrameType.WriteReply) possible[key] = [value];
        else if (reply.Error!.Outcome == Outcome.Unknown) possible[key].Add(value);
    }

    private static SimCluster Filled(ulong ttlMs = 0)
    {
        var cluster = new SimCluster(seed: 5).Led();
        for (var i = 0; i < Records; i++)
        {
            cluster.Await(cluster.Send(1, FrameType.Write, body => WriteRequest.Encode(
                body, WriteMode.Strong, WriteKind.Put, Encoding.UTF8.GetBytes(Key(i)), Encoding.UTF8.GetBytes(i + s_large), ttlMs)))
                .Type.ShouldBe(FrameType.WriteReply);
        }

        return cluster;
    }

    private static string Key(int i) => $"{{a}}{i:d3}";

    private static ExportRequest Begin(SimCluster cluster) => new(cluster.PartitionOf("{a}").Value);

    private static ExportRequest Next(SimCluster cluster, ExportReply first, uint number) =>
        Begin(cluster) with { Node = first.Node, Copy = first.Copy, Number = number };

    private static (List<string> Content, int Parts) Rest(SimCluster cluster, int asked, ExportReply part)
    {
        var content = new List<string>();
        for (var number = 1u; ; number++)
        {
            ReadOnlySpan<byte> records = part.Records.Span;
            while (SnapshotRecord.TryTake(ref records, out var record))
                content.Add($"{Encoding.UTF8.GetString(record.Key)}={Encoding.UTF8.GetString(record.Value)}");
            if (!part.More) return (content, (int)number);
            part = Ask(cluster, asked, Next(cluster, part, number));
        }
    }

    private static ExportReply Ask(SimCluster cluster, int node, ExportRequest request)
    {
        var reply = cluster.Await(Send(cluster, node, request));
        reply.Type.ShouldBe(FrameType.ExportReply, $"{reply}");
        return ExportReply.Decode(reply.Body);
    }

    private static SimReply Send(SimCluster cluster, int node, ExportRequest request, ClientAddress client = default)
    {
        return cluster.Send(node, FrameType.Export, request.Encode, client: client);
    }
}
