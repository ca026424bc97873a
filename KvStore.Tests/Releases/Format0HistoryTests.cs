using KvStore.Core.Conversion;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Releases.Format0Files;

namespace KvStore.Tests.Releases;

/// <summary>Which entries a conversion applies when the replicas differ. No log here records a commit index. Node N leads in term N.</summary>
[TestFixture]
[FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
internal sealed class Format0HistoryTests
{
    private const string FirstLog = "/n1/wal/wal-0000000001.wal";

    private readonly SimDisk _disk = new(1);
    private readonly List<string> _warnings = [];

    [TestCase(1, 2, 3)]
    [TestCase(3, 2, 1)]
    [TestCase(2, 3)]
    [TestCase(3, 1)]
    public void An_entry_on_two_replicas_is_kept_although_none_knows_that_it_is_committed(params int[] nodes)
    {
        Node(1, Put(1, 1, "a"), Put(1, 2, "b"));
        Node(2, Put(1, 1, "a"), Put(1, 2, "b"));
        Node(3, Put(1, 1, "a"));
        Keys(nodes).ShouldBe("a b");
    }

    [Test]
    public void A_later_term_wins_over_a_longer_log_and_the_overruled_fast_writes_are_counted()
    {
        Node(1, Put(1, 1, "a"), Put(1, 2, "overruled"), Put(1, 3, "overruled too"));
        Node(2, Put(1, 1, "a"), Put(2, 2, "b"));
        Node(3, Put(1, 1, "a"), Put(2, 2, "b"));
        Keys(1, 2, 3).ShouldBe("a b");
        _warnings.ShouldHaveSingleItem().ShouldEndWith("are left out: 2");
    }

    [Test]
    public void Truncated_entries_stay_gone()
    {
        Node(1, Put(1, 1, "a"), Put(1, 2, "cut"), Put(1, 3, "cut too"), Truncate(2), Put(2, 2, "b"));
        Node(2, Put(1, 1, "a"));
        Keys(1, 2).ShouldBe("a b");
    }

    /// <summary>The node may have crashed after it installed a snapshot, and before it logged that.</summary>
    [Test]
    public void A_log_that_a_snapshot_has_replaced_is_dropped([Values] bool isLogged)
    {
        byte[][] replaced = [Put(1, 1, "old"), Put(1, 2, "old"), Put(1, 3, "old")];
        var applied = new AppliedState(new LogIndex(2), new Term(2), 0);
        AddNode(_disk, 1, Segment(1, isLogged ? [.. replaced, InstalledSnapshot(2, 2), Put(2, 3, "new")] : replaced), applied);
        Node(2);
        Keys(1, 2).ShouldBe(isLogged ? "new" : "");
    }

    [Test]
    public void A_batch_whose_condition_fails_changes_nothing()
    {
        Node(1, Put(1, 1, "a"), Entry(1, 2, Operation("b", ""), Operation("a", null), Operation("a", "", Format0Condition.IfAbsent)));
        Node(2);
        Keys(1, 2).ShouldBe("a");
    }

    [Test]
    public void Conditions_and_expiries_go_by_log_time()
    {
        Node(
            1,
            Entry(1, 1, Operation("held", "first", expiresAtMs: 9000), Operation("free", "first", expiresAtMs: 3000), Operation("gone", "", expiresAtMs: 3000)),
            Entry(1, 2, Operation("held", "second", Format0Condition.IfAbsent)), Entry(1, 3, Operation("free", "second", Format0Condition.IfAbsent)));
        Node(2);
        Convert(_disk, _warnings, 1, 2).ShouldBe([new StoredValue("free", "second"), new StoredValue("held", "first", 9000)]);
    }

    [Test]
    public void A_torn_tail_is_not_corruption()
    {
        Node(1, Put(1, 1, "a"), Put(1, 2, "torn"));
        Node(2);
        Node(3);
        _disk.FlipBit(FirstLog, (2 * Page) + 60, 0);
        Keys(1, 2, 3).ShouldBe("a");
        _warnings.ShouldBeEmpty();
    }

    [Test]
    public void A_corrupt_log_does_not_count_for_the_majority([Values] bool isCutShort)
    {
        Node(1, Put(1, 1, "a"), Put(1, 2, "b"), Put(1, 3, "c"));
        Node(2, Put(1, 1, "a"), Put(1, 2, "b"));
        Node(3);
        if (isCutShort) _disk.SetContent(FirstLog, _disk.Content(FirstLog).AsSpan(0, 2 * Page));
        else _disk.FlipBit(FirstLog, (2 * Page) + 60, 0);
        Should.Throw<IncompleteDataException>(() => Keys(1, 3));
        Keys(1, 2, 3).ShouldBe("a b");
    }

    [Test]
    public void Directories_of_different_clusters_are_refused()
    {
        Node(1);
        Node(2);
        AddNode(_disk, 3, Segment(3), clusterId: 8);
        Should.Throw<WrongDirectoriesException>(() => Keys(1, 2, 3)).Message.ShouldContain("different clusters");
    }

    private static byte[] Put(ulong term, ulong index, string key) => Entry(term, index, Operation(key, "value"));

    private void Node(int node, params byte[][] records) => AddNode(_disk, node, Segment(node, records));

    private string Keys(params int[] nodes) => string.Join(' ', Convert(_disk, _warnings, nodes).Select(record => record.Key));
}
