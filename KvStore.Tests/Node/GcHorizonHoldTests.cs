using KvStore.Core.Node.Gc;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using KvStore.Tests.Ring;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>The nodes for which the floor of a partition waits, and up to where. n1, n2 and n3 have it.</summary>
public sealed class GcHorizonHoldTests
{
    private const ulong Now = 1_000;
    private const ulong Timeout = 7;

    /// <summary>Each node with what it has said, if anything, `-` for nothing of the partition, and behind `a` for how long it has been away. r4 was removed.</summary>
    [TestCase("1:5 2:7 3:9", "1:5 2:7 3:9")]
    [TestCase("1:5 2:7 3:", "1:5 2:7 3:0", Description = "one has not said anything yet")]
    [TestCase("1:5 2:7 3:9a6", "1:5 2:7 3:9a6", Description = "one is away")]
    [TestCase("1:5 2:7 3:9a7", "1:5 2:7", Description = "one has been away for too long")]
    [TestCase("1:5 2:7 3:-", "1:5 2:7 3:0", Description = "a voter that did not know it yet when it told")]
    [TestCase("1:5 2:7 3:9 4:-", "1:5 2:7 3:9", Description = "a member without the partition")]
    [TestCase("1:5 2:7 3:9 4:6", "1:5 2:7 3:9 4:6", Description = "a member that had it, and has writes left")]
    [TestCase("1:5 2:7 3:9 4:a2", "1:5 2:7 3:9 4:0a2", Description = "a member that this node has never heard, and that may have had it")]
    [TestCase("1:5 2:7 3:9 r4:6", "1:5 2:7 3:9 r4:6a10")]
    [TestCase("1:5 2:7 3:9 r4:", "1:5 2:7 3:9 r4:0a10", Description = "everybody has restarted since it was removed")]
    [TestCase("1:5 2:7 3:9 r4:-", "1:5 2:7 3:9")]
    [TestCase("1:5 2:7 3:9 r4:-", "1:5 2:7 3:9 r4:0a10", 4, Description = "it was removed, and its replica still votes")]
    [TestCase("1:5 2:7 3:9", "1:5 2:7 3:9", 4, Description = "the same, but it has handed over all")]
    [TestCase("1:5 2:7 3:9", "1:5 2:7 3:9 9:0", 9, Description = "a voter that only a newer topology names")]
    public void A_floor_waits_for_all_that_may_have_writes(string nodes, string expected, int third = 3)
    {
        var all = nodes.Split(' ').Select(Speaker.Parse).ToList();
        var four = Topology.Form(1, 16, Clusters.Of(3)).Next(Clusters.Of(4));
        var document = four.Next(Clusters.Of(all.Exists(node => node is { Id: 4, IsFormer: false }) ? 4 : 3), former: [.. all.Where(node => node.IsFormer).Select(node => new FormerMember(node.Id, "n4", Now - 10))]);
        Speaker? Find(NodeId id) => all.Find(node => node.Id == id.Value);
        var group = RaftConfiguration.Of([.. new[] { 1, 2, third }.Select(node => new Member(new NodeId((ushort)node), 1, new ReplicaId((ulong)node)))]);
        var holds = GcHorizonHold.Of(document, group, id => Find(id) is { } node ? node.Said : LogIndex.Zero, id => Find(id)?.AwayMs ?? Timeout, Now, Timeout);
        string.Join(' ', holds.Select(hold => $"{(hold.IsFormer ? "r" : "")}{hold.Node.Value}:{hold.Index.Value}{(hold.AwayMs > 0 ? $"a{hold.AwayMs}" : "")}")).ShouldBe(expected);
    }

    private sealed record Speaker(ushort Id, LogIndex? Said, ulong AwayMs, bool IsFormer)
    {
        public static Speaker Parse(string text)
        {
            var (colon, away) = (text.IndexOf(':'), text.IndexOf('a'));
            LogIndex? said = text[(colon + 1)..(away < 0 ? text.Length : away)] switch { "-" => null, "" => LogIndex.Zero, var index => new LogIndex(ulong.Parse(index)) };
            return new Speaker(ushort.Parse(text[..colon].TrimStart('r')), said, away < 0 ? 0 : ulong.Parse(text[(away + 1)..]), text[0] == 'r');
        }
    }
}
