using KvStore.Core.Node.Gc;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using KvStore.Tests.Ring;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>The nodes for which a partition's GC horizon waits, and their holds. n1, n2 and n3 have the replicas.</summary>
internal sealed class GcHorizonHoldTests
{
    private const ulong Now = 1_000;
    private const ulong Timeout = 7;

    /// <summary>
    /// Each node is listed with its reported hold, if any, or `-` if it has no data of the partition. `a` precedes its downtime. r4 was removed.
    /// </summary>
    [TestCase("1:5 2:7 3:9", "1:5 2:7 3:9")]
    [TestCase("1:5 2:7 3:", "1:5 2:7 3:0", Description = "one has not reported anything yet")]
    [TestCase("1:5 2:7 3:9a6", "1:5 2:7 3:9a6", Description = "one is away")]
    [TestCase("1:5 2:7 3:9a7", "1:5 2:7", Description = "one has been away for too long")]
    [TestCase("1:5 2:7 3:-", "1:5 2:7 3:0", Description = "a voter that did not know it yet when it told")]
    [TestCase("1:5 2:7 3:9 4:-", "1:5 2:7 3:9", Description = "a member without the partition")]
    [TestCase("1:5 2:7 3:9 4:6", "1:5 2:7 3:9 4:6", Description = "a member that had it, and has writes left")]
    [TestCase("1:5 2:7 3:9 4:a2", "1:5 2:7 3:9 4:0a2", Description = "a member that has never reported to this node, and that may have had it")]
    [TestCase("1:5 2:7 3:9 r4:6", "1:5 2:7 3:9 r4:6a10")]
    [TestCase("1:5 2:7 3:9 r4:", "1:5 2:7 3:9 r4:0a10", Description = "every node has restarted since it was removed")]
    [TestCase("1:5 2:7 3:9 r4:-", "1:5 2:7 3:9")]
    [TestCase("1:5 2:7 3:9 r4:-", "1:5 2:7 3:9 r4:0a10", 4, Description = "it was removed, and its replica still votes")]
    [TestCase("1:5 2:7 3:9", "1:5 2:7 3:9", 4, Description = "the same, but it has handed over all")]
    [TestCase("1:5 2:7 3:9", "1:5 2:7 3:9 9:0", 9, Description = "a voter that only a newer topology names")]
    public void The_GC_horizon_waits_for_all_nodes_that_may_have_writes(string nodes, string expected, int third = 3)
    {
        var all = nodes.Split(' ').Select(Reporter.Parse).ToList();
        var four = Topology.Form(1, 16, Clusters.Of(3)).Next(Clusters.Of(4));
        var topology = four.Next(Clusters.Of(all.Exists(node => node is { Id: 4, IsRemoved: false }) ? 4 : 3),
            former: [.. all.Where(node => node.IsRemoved).Select(node => new FormerMember(node.Id, "n4", Now - 10))]);
        Reporter? Find(NodeId id) => all.Find(node => node.Id == id.Value);
        var group = RaftConfiguration.Of([.. new[] { 1, 2, third }.Select(node => new Member(new NodeId((ushort)node), 1, new ReplicaId((ulong)node)))]);
        var holds = GcHorizonHold.Of(
            topology, group, id => Find(id) is { } node ? node.Reported : LogIndex.Zero, id => Find(id)?.AwayMs ?? Timeout, Now, Timeout);
        string.Join(' ', holds.Select(hold => $"{(hold.IsRemoved ? "r" : "")}{hold.Node.Value}:{hold.Index.Value}{(hold.AwayMs > 0 ? $"a{hold.AwayMs}" : "")}"))
            .ShouldBe(expected);
    }

    private sealed record Reporter(ushort Id, LogIndex? Reported, ulong AwayMs, bool IsRemoved)
    {
        public static Reporter Parse(string text)
        {
            var (colon, away) = (text.IndexOf(':'), text.IndexOf('a'));
            LogIndex? reported = text[(colon + 1)..(away < 0 ? text.Length : away)] switch
            {
                "-" => null,
                "" => LogIndex.Zero,
                var index => new LogIndex(ulong.Parse(index)),
            };
            return new Reporter(ushort.Parse(text[..colon].TrimStart('r')), reported, away < 0 ? 0 : ulong.Parse(text[(away + 1)..]), text[0] == 'r');
        }
    }
}
