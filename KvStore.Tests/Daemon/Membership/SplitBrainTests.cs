using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Membership;

/// <summary>n2 hears from n1 that it was removed. Which of them is right?</summary>
internal sealed class SplitBrainTests
{
    private const ulong ForceRecovered = TopologyReply.VersionsPerRescue + 6;
    private static readonly StatusReply s_own = Node(2, version: 5, uptimeMs: 900, 1, 3);

    [Test]
    public void A_majority_goes_on_when_a_lone_node_has_given_it_up() =>
        IsOfMajority(Node(1, ForceRecovered, 100, 4, 5), Node(3, 5, 900, 1, 2)).ShouldBeTrue();

    /// <summary>So its version is less than a rescue behind.</summary>
    [Test]
    public void A_majority_that_has_changed_since_goes_on() =>
        SplitBrain.IsOfMajority(s_own with { TopologyVersion = 9 }, 3, [Node(1, ForceRecovered, 100, 4, 5), Node(3, 9, 900, 1, 2)]).ShouldBeTrue();

    /// <summary>n2 was restarted since.</summary>
    [Test]
    public void It_is_enough_that_one_of_them_was_there_before() =>
        SplitBrain.IsOfMajority(s_own with { UptimeMs = 10 }, 3, [Node(1, ForceRecovered, 100, 4, 5), Node(3, 5, 900, 1, 2)]).ShouldBeTrue();

    [Test]
    public void Nodes_that_were_off_when_they_were_given_up_are_not_let_in_again() =>
        IsOfMajority(Node(1, ForceRecovered, 5_000, 4, 5), Node(3, 5, 900, 1, 2)).ShouldBeFalse();

    [Test]
    public void A_node_without_a_majority_is_not() => IsOfMajority(Node(1, ForceRecovered, 100, 4, 5)).ShouldBeFalse();

    /// <summary>An operator has run 'kvctl cluster leave n2'.</summary>
    [Test]
    public void A_node_that_its_own_side_has_removed_is_removed() =>
        IsOfMajority(Node(1, 8, 100, 3, 4), Node(3, 8, 900, 1, 4)).ShouldBeFalse();

    /// <summary>n3 was told the same, and was faster than n2. A quarantined node reports no peers, and the age of its process.</summary>
    [TestCase(5UL, 2, true)]
    [TestCase(8UL, 4, false, TestName = "A_lone_node_that_has_given_way_says_nothing_of_what_others_have_removed")]
    public void A_lone_node_that_was_superseded_removes_no_member(ulong version, int peer, bool isOfMajority) =>
        IsOfMajority(Node(1, 0, 10_000) with { State = NodeState.Superseded }, Node(3, version, 900, 1, (ushort)peer)).ShouldBe(isOfMajority);

    /// <summary>
    /// n1 was replaced, and an operator has started it once more on its old data. It refuses n2, and is then quarantined, because it is refused too.
    /// </summary>
    [Test]
    public void A_node_that_has_ended_removes_no_member() =>
        IsOfMajority(Node(1, 0, 10_000) with { State = NodeState.Leaving }, Node(3, 5, 900, 2, 4)).ShouldBeTrue();

    /// <summary>n2 is the lone one, and n4 has its place.</summary>
    [Test]
    public void A_lone_node_that_was_replaced_is_removed() =>
        SplitBrain.IsOfMajority(s_own with { TopologyVersion = ForceRecovered }, 3, [Node(1, 8, 900, 3, 4), Node(3, 8, 900, 1, 4)]).ShouldBeFalse();

    /// <summary>
    /// n1 and n2 were cut off from each other, and an operator has declared the other one lost on both. The versions are the same until one side changes.
    /// </summary>
    [TestCase(ForceRecovered, true)]
    [TestCase(0UL, true, TestName = "A_node_that_has_just_started_cannot_say_which_side_counts")]
    [TestCase(ForceRecovered + 1, false, TestName = "Of_two_sides_that_gave_each_other_up_the_one_with_fewer_changes_gives_way")]
    public void Two_sides_that_gave_each_other_up_go_on(ulong version, bool goesOn) =>
        SplitBrain.IsOfMajority(s_own with { TopologyVersion = ForceRecovered }, 3, [Node(1, version, 900, 4, 5)]).ShouldBe(goesOn);

    [Test]
    public void An_empty_node_is_on_no_side() =>
        IsOfMajority(Node(1, ForceRecovered, 100, 4, 5), new StatusReply { State = NodeState.NotInitialized, UptimeMs = 900 }).ShouldBeFalse();

    private static bool IsOfMajority(params StatusReply[] others) => SplitBrain.IsOfMajority(s_own, 3, others);

    private static StatusReply Node(ushort node, ulong version, ulong uptimeMs, params ushort[] peers) =>
        new()
        {
            Node = node,
            State = NodeState.Up,
            TopologyVersion = version,
            UptimeMs = uptimeMs,
            Peers = [.. peers.Select(peer => new PeerView { Node = peer })]
        };
}
