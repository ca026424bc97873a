using System.Text;
using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Node.Leases.StateMachine;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation.KeyHistories;
using KvStore.Tests.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node.KeyHistories;

/// <summary>Key histories in the state machine, on records in memory, and on records that only the disk has.</summary>
[TestFixture(false)]
[TestFixture(true)]
[NonParallelizable]
internal sealed class KeyHistoryTests(bool isCold)
{
    private const long Year = 365 * 86_400_000L;

    private static readonly Author s_author = new(AuthorKind.Token, "deploy", "10.0.0.7");

    private SimEngine _sim = null!;
    private PartitionStore _store = null!;
    private long _nowMs;
    private ulong _version;

    [SetUp]
    public void Open()
    {
        _sim = new SimEngine(1, options: SimEngine.SmallOptions with { BlockCacheBytes = 0 });
        _store = _sim.Engine.CreatePartition(new PartitionId(3), []);
        (_nowMs, _version) = (1_000, 0);
    }

    [TearDown]
    public void Close()
    {
        StoredHistories.CheckSizes(_store);
        _sim.Dispose();
    }

    [Test]
    public void It_begins_with_the_stored_record_and_names_the_author()
    {
        Apply(Put("a/k", "old"));
        Enable(Policy("a/"));
        Changes("a/k").ShouldBe(["Baseline old"]);

        Apply(Put("a/k", "new"), Put("b/k", "outside"));
        Apply(WriteOperation.Delete("a/k"));

        Changes("a/k").ShouldBe(["Baseline old", "Put new", "Delete"]);
        History("a/k").Changes.Select(change => change.Author).ShouldBe(["unknown", "deploy from 10.0.0.7", "deploy from 10.0.0.7"]);
        Page(HistoryScope.Key, "b/k").Keys.ShouldBeEmpty();
        Page(HistoryScope.Deleted, "").Keys.ShouldHaveSingleItem().Changes.ShouldHaveSingleItem().Found.ShouldBeFalse();
    }

    [Test]
    public void A_retry_a_failed_condition_and_a_delete_of_a_missing_key_add_nothing()
    {
        Enable(Policy("a/"));
        var id = IdempotencyId.Of(60_000, "id"u8);
        for (var i = 0; i < 2; i++) Next().ApplyWrite((ulong)_nowMs << 16, id, [Put("a/k", "1")]);
        Apply(Put("a/k", "2") with { Condition = WriteCondition.IfAbsent });
        Apply(Put("a/k", "3"), WriteOperation.Add("a/k", long.MaxValue));
        Apply(WriteOperation.Delete("a/missing"));

        Changes("a/k").ShouldBe(["Put 1"]);
        Changes("a/missing").ShouldBeEmpty();
    }

    [Test]
    public void A_batch_that_writes_a_key_twice_is_one_change()
    {
        Enable(Policy("a/"));
        Apply(Put("a/k", "1"), Put("a/gone", "x"), WriteOperation.Add("a/k", 2), WriteOperation.Delete("a/gone"));
        Changes("a/k").ShouldBe(["Put 3"]);
        Changes("a/gone").ShouldBeEmpty();
    }

    [Test]
    public void A_record_with_a_lease_counts_as_absent()
    {
        Enable(Policy("a/"));
        Apply(Put("a/k", "plain"));
        Apply(WriteOperation.Grant(Records.Key("a/l"), 7, TimeSpan.FromSeconds(9)), Put("a/k", "leased") with { Lease = 7 }, Put("a/l", "") with { Lease = 7 });
        Apply(WriteOperation.Revoke(Records.Key("a/l"), 7));
        Changes("a/k").ShouldBe(["Put plain", "Delete"]);
        Changes("a/l").ShouldBeEmpty();
    }

    [Test]
    public void An_expiry_is_no_change_but_the_change_keeps_it()
    {
        Enable(Policy("a/"));
        Apply(Put("a/k", "1") with { TtlMs = 100 });
        var writtenMs = _nowMs;
        _nowMs += 200;
        Apply(WriteOperation.Delete("a/k"));

        Changes("a/k").ShouldBe(["Put 1"]);
        History("a/k").At(writtenMs + 99).ShouldNotBeNull();
        History("a/k").At(writtenMs + 100).ShouldBeNull();
    }

    [Test]
    public void The_longest_keys_have_histories_of_their_own([Values(4_079, 4_080, 4_096)] int length)
    {
        Enable(Policy("a/"));
        var stem = "a/".PadRight(length - 1, 'x');
        Apply(Put(stem + "1", "one"), Put(stem + "2", "two"));
        Changes(stem + "2").ShouldBe(["Put two"]);
        Page(HistoryScope.Prefix, stem + "1").Keys.Select(history => Encoding.UTF8.GetString(history.Key.Span)).ShouldBe([stem + "1"]);
    }

    [Test]
    public void The_number_of_changes_may_shrink_and_grow()
    {
        var count = 0;
        foreach (var (keep, writes) in new[] { (5, 8), (2, 1), (4, 7) })
        {
            Enable(Policy("a/", keep));
            for (var i = 0; i < writes; i++) Apply(Put("a/k", $"{++count}"));
            Changes("a/k").ShouldBe(Enumerable.Range(count - keep + 1, keep).Select(value => $"Put {value}"));
            History("a/k").CompleteSinceMs.ShouldBe(History("a/k").Changes[0].TimeMs);
        }
    }

    [Test]
    public void Large_values_have_only_their_size_and_a_key_has_a_limit()
    {
        Apply(Put("a/k", new string('o', 300_000)));
        Enable(Policy("a/", keep: 100));
        Apply(Put("a/k", new string('n', (256 << 10) + 1)));
        History("a/k").Changes.Select(change => (change.Value, change.ValueBytes)).ShouldBe([(null, 300_000), (null, (256 << 10) + 1)]);

        for (var i = 0; i < 40; i++) Apply(Put("a/k", new string('v', 256 << 10)));
        History("a/k").Changes.Count(change => change.Value is not null).ShouldBe(31);
    }

    [Test]
    public void A_value_ages_from_its_replacement_on()
    {
        Enable(Policy("a/"));
        Apply(Put("a/k", "old"));
        _nowMs += Year;
        Trim("a/k", endedMs: _nowMs - 1);
        Apply(Put("a/k", "new"));
        var replacedMs = _nowMs;

        Trim("a/k", endedMs: replacedMs - 1);
        Changes("a/k").ShouldBe(["Put old", "Put new"]);
        Trim("a/k", endedMs: replacedMs);
        Changes("a/k").ShouldBe(["Put new"]);
        History("a/k").CompleteSinceMs.ShouldBe(replacedMs);
    }

    [Test]
    public void A_forgotten_key_shortens_only_the_history_of_its_policy()
    {
        Enable(Policy("a/"), Policy("a/b/"));
        var enabledMs = _nowMs;
        Apply(Put("a/b/k", "1"));
        Apply(WriteOperation.Delete("a/b/k"));
        var deletedMs = _nowMs;
        Trim("a/b/k", endedMs: deletedMs);

        Page(HistoryScope.Prefix, "a/").Keys.ShouldBeEmpty();
        Page(HistoryScope.Policies, "a/").Policies.All.Select(policy => policy.CompleteMs).ShouldBe([enabledMs, deletedMs]);
        Enable(Policy("a/"));
        History("a/b/k").CompleteSinceMs.ShouldBe(deletedMs, "the outer policy takes over what the inner one has forgotten");
    }

    [Test]
    public void A_history_that_was_disabled_does_not_continue()
    {
        Enable(Policy("a/"));
        Apply(Put("a/k", "1"), Put("a/j", "1"));
        Enable();
        Apply(Put("a/k", "unrecorded"), WriteOperation.Delete("a/j"));
        Enable(Policy("a/"));
        var enabledMs = _nowMs;
        Changes("a/j").ShouldBeEmpty();
        Apply(Put("a/k", "3"));

        Changes("a/k").ShouldBe(["Baseline unrecorded", "Put 3"]);
        History("a/k").CompleteSinceMs.ShouldBe(enabledMs);
    }

    [Test]
    public void A_write_before_the_trim_of_a_disabled_history_continues_the_inherited_one()
    {
        var manual = HistoryPolicy.Initial with { Lineage = PolicyLineage.None };
        var nested = Policy("a/") with { Lineage = PolicyLineage.None };
        Enable(manual);
        var note = new KeyHistoryNote(s_author with { WriteOrigin = WriteOrigin.Manual() });
        Next().ApplyWrite((ulong)_nowMs << 16, default, [Put("a/k", "manual")], note.Encode());
        Enable(manual, nested);
        foreach (var value in (string[])["1", "2", "3"]) Apply(Put("a/k", value));
        Changes("a/k").ShouldBe(["Baseline manual", "Put 1", "Put 2", "Put 3"]);
        Enable(manual);
        Enable(manual, nested);
        Apply(Put("a/k", "4"));
        Next();
        Changes("a/k").ShouldBe(["Baseline 3", "Put 4"]);
        Page(HistoryScope.Key, "a/k", includesInherited: true).Keys[0].Changes.Select(change => change.ValueText)
            .ShouldBe(["manual", "3", "4"]);
    }

    [Test]
    public void The_oldest_of_too_many_disabled_prefixes_shortens_the_whole_manual_history()
    {
        var manual = HistoryPolicy.Initial with { Lineage = PolicyLineage.None };
        var times = new List<long>();
        for (var i = 0; i <= PolicyLineage.MaxDisabled; i++)
        {
            Enable(manual, Policy($"{i}/") with { Lineage = PolicyLineage.None });
            Enable(manual);
            times.Add(_nowMs);
        }

        var policy = _store.Policies!.All.ShouldHaveSingleItem();
        (policy.CompleteMsOf("other"u8), policy.CompleteMsOf("1/k"u8)).ShouldBe((times[0], times[1]));
        policy.Lineage!.Disabled.Length.ShouldBe(PolicyLineage.MaxDisabled);
    }

    [Test]
    public void The_policies_of_an_older_topology_change_nothing()
    {
        Enable(Policy("a/"));
        _version -= 1;
        Enable();
        Apply(Put("a/k", "1"));
        Changes("a/k").ShouldBe(["Put 1"]);
    }

    [Test]
    public void A_purge_leaves_only_the_current_value()
    {
        Enable(Policy("a/"));
        Apply(Put("a/k", "secret"));
        Apply(Put("a/k", "fine"));
        Next().ApplyWrite((ulong)_nowMs << 16, default, [new WriteOperation(WriteKind.Check, Records.Key("a/k"))], new KeyHistoryNote(s_author, true).Encode());

        Changes("a/k").ShouldBe(["Purge fine"]);
        History("a/k").CompleteSinceMs.ShouldBe(_nowMs);
    }

    [Test]
    public void The_histories_of_a_large_entry_are_written_before_the_shard_applies_it()
    {
        Enable(Policy("a/"));
        var puts = Enumerable.Range(0, 300).Select(n => Put($"a/{n}", "new")).ToArray();
        var payload = AppliedWrites.PayloadOf((ulong)++_nowMs << 16, default, puts);
        var (term, index) = (new Term(1), _store.Applied.Index.Next);
        PartitionStateMachine.TryApply(_store, term, index, payload, false, null, null, out _).ShouldBeFalse();
        var records = EntryKinds.Of(payload).RecordsFor(_store, index, payload, isAwaited: false);
        records.Read(_store);
        records.Stage(_store, term);
        records.IsRead = true;

        var allocated = -GC.GetAllocatedBytesForCurrentThread();
        PartitionStateMachine.TryApply(_store, term, index, payload, false, records, null, out _);
        allocated += GC.GetAllocatedBytesForCurrentThread();
        allocated.ShouldBeLessThan(30 * puts.Length, "the shard does no work for each key");
        Changes("a/299").ShouldBe(["Put new"]);
    }

    [Test]
    public void A_put_of_a_program_outside_the_prefixes_allocates_nothing([Values] bool hasManualPolicy)
    {
        Enable(hasManualPolicy ? HistoryPolicy.Manual : Policy("a/"), Policy("b/"));
        var payload = new byte[EntryOperations.Start + 12];
        new EntryHeader(EntryKind.Write, false, new NodeId(1), 1).Write(payload);
        ((byte[])[1, 0, 1, 0, 0, 0, 1, 0, 1, 0, 0, 0, (byte)'k', (byte)'v']).CopyTo(payload, EntryHeader.Size);
        var bytes = new long[9];
        for (var i = 0; i < bytes.Length; i++)
        {
            bytes[i] = -GC.GetAllocatedBytesForCurrentThread();
            PartitionStateMachine.TryApply(_store, new Term(1), _store.Applied.Index.Next, payload, false, null, null, out _);
            bytes[i] += GC.GetAllocatedBytesForCurrentThread();
        }

        (bytes.Min(), _store.Get("k")).ShouldBe((0, "v"));
    }

    [Test]
    public void Only_the_largest_parts_shrink_to_their_share()
    {
        HistorySpace.ShareOf([10, 500, 20, 900], 100).ShouldBe(35);
        HistorySpace.ShareOf([10, 20, 0], 100).ShouldBeGreaterThanOrEqualTo(20);
    }

    private static HistoryPolicy Policy(string prefix, int keep = 20) => new(Records.Key(prefix), (ushort)keep, 60_000);

    private static WriteOperation Put(string key, string value) => new(WriteKind.Put, Records.Key(key), Records.Key(value));

    /// <summary>A cold store is as after a restart.</summary>
    private PartitionStore Next()
    {
        _nowMs++;
        if (!isCold) return _store;
        _sim.Engine.FlushAll();
        _store.Policies = null;
        return _store;
    }

    private void Apply(params WriteOperation[] operations) =>
        Next().ApplyWrite((ulong)_nowMs << 16, default, operations, new KeyHistoryNote(s_author).Encode());

    private void Enable(params HistoryPolicy[] policies) => ApplyOwn(KeyHistoryPolicyEntry.Of(new HistoryPolicies(policies) { Version = ++_version }));

    private void Trim(string key, long endedMs) => ApplyOwn(KeyHistoryTrimEntry.Of([(Records.Key(key), new KeyHistoryCutoff(endedMs, 0))]));

    private void ApplyOwn(byte[] payload)
    {
        var store = Next();
        new EntryHeader((EntryKind)payload[0], false, new NodeId(1), (ulong)_nowMs << 16).Write(payload);
        store.ApplyEntry(payload);
    }

    private KeyHistoryReply Page(HistoryScope scope, string prefix, bool includesInherited = false)
    {
        using var view = _store.PinBoth();
        var request = new KeyHistoryRequest(scope, Encoding.UTF8.GetBytes(prefix)) { IncludesInherited = includesInherited };
        return new KeyHistoryPage(view, request, ClockJumps.None, _nowMs, HistoryPolicies.None).Read();
    }

    private KeyHistory History(string key) => Page(HistoryScope.Key, key).Keys.ShouldHaveSingleItem();

    private IEnumerable<string> Changes(string key) =>
        History(key).Changes.Select(change => $"{change.Kind} {Encoding.UTF8.GetString(change.Value.GetValueOrDefault().Span)}".TrimEnd());
}
