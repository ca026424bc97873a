using System.Text;
using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Tests.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node.FastWrites;

/// <summary>What a Merge entry does to records, marks and journal.</summary>
internal sealed class MergeApplierTests
{
    private const ulong MinuteMs = 60_000;

    private SimEngine _sim = null!;
    private PartitionStore _store = null!;
    private ulong _index;

    [SetUp]
    public void Open()
    {
        _sim = new SimEngine(1);
        _store = _sim.Engine.CreatePartition(new PartitionId(3), []);
        _index = 0;
    }

    [TearDown]
    public void Close() => _sim.Dispose();

    [Test]
    public void A_merged_write_gets_a_version_of_its_own_and_keeps_its_time()
    {
        Write(1, at: 10, fast: false, ("k", "old"));
        Merge(node: 3, time: 12, seen: 1, at: 20, ("k", "new")).ShouldBe(MergeResult.Merged);
        _store.Get("k").ShouldBe("new");
        var info = InfoOf("k");
        info.Revision.Version.Index.ShouldBe(new LogIndex(2), "a condition on the old one fails");
        info.Revision.Timestamp.ShouldBe(new HybridTimestamp(Ticks(12), new NodeId(3)));
        info.Base.ShouldBe(new LogIndex(1));
        Journal().ShouldBeEmpty();
    }

    [Test]
    public void A_write_is_merged_once()
    {
        Merge(3, time: 12, seen: 0, at: 20, ("k", "a")).ShouldBe(MergeResult.Merged);
        Write(1, at: 21, fast: false, ("k", "b"));
        Merge(3, time: 12, seen: 2, at: 22, ("k", "a")).ShouldBe(MergeResult.Repeat);
        _store.Get("k").ShouldBe("b");
        Journal().ShouldBeEmpty();
    }

    [Test]
    public void A_losing_write_is_in_the_journal_with_its_value()
    {
        Write(1, at: 10, fast: false, ("k", "known"));
        Write(1, at: 11, fast: false, ("k", "unknown"));
        Merge(3, time: 12, seen: 1, at: 20, ("k", "lost"), ("j", "lost, too")).ShouldBe(MergeResult.Superseded);
        _store.Get("k").ShouldBe("unknown");
        _store.Get("j").ShouldBeNull("a batch wins or loses as a whole");
        Journal().ShouldBe(["Superseded k=lost of n3, winner 1.2", "Superseded j=lost, too of n3, winner 0.0"]);
    }

    /// <summary>The tombstone is dropped later, and the journal must then still agree with a read.</summary>
    [Test]
    public void A_deletion_that_wins_counts_as_no_record()
    {
        Apply(Deletion(node: 1, at: 11));
        Merge(3, time: 12, seen: 0, at: 20, ("k", "lost")).ShouldBe(MergeResult.Superseded);
        Merge(2, time: 13, seen: 1, at: 21, ("k", "earlier")).ShouldBe(MergeResult.Merged);
        Apply([.. MergePayload(3, Ticks(14), 1, at: 22, ("k", ""))[..MergeHead.End], .. Deletion(node: 3, at: 14)[EntryHeader.Size..]])
            .ShouldBe(MergeResult.Merged);
        Journal().ShouldBe(["Superseded k=lost of n3, winner 0.0", "LaterWrite k=earlier of n2, winner 0.0"]);
    }

    /// <summary>The entry was committed after all.</summary>
    [Test]
    public void A_write_does_not_lose_against_itself()
    {
        Write(3, at: 12, fast: true, ("k", "a"));
        Merge(3, time: 12, seen: 0, at: 20, ("k", "a")).ShouldBe(MergeResult.Superseded);
        _store.Get("k").ShouldBe("a");
        Journal().ShouldBeEmpty();
    }

    [TestCase(0ul, 1, Description = "neither node knew of the other")]
    [TestCase(1ul, 0, Description = "the later write knew the earlier one")]
    public void Of_two_cut_off_nodes_the_earlier_write_is_in_the_journal_unless_it_was_known(ulong seen, int conflicts)
    {
        Merge(2, time: 11, seen: 0, at: 20, ("k", "earlier")).ShouldBe(MergeResult.Merged);
        Merge(3, time: 12, seen, at: 21, ("k", "later")).ShouldBe(MergeResult.Merged);
        _store.Get("k").ShouldBe("later");
        Journal().ShouldBe(Enumerable.Repeat("LaterWrite k=earlier of n2, winner 1.2", conflicts));
    }

    [Test]
    public void A_clock_that_ran_ahead_does_no_harm_after_the_merge()
    {
        Merge(3, time: 1_000, seen: 0, at: 20, ("k", "ahead")).ShouldBe(MergeResult.Merged);
        Merge(2, time: 21, seen: 1, at: 22, ("k", "later")).ShouldBe(MergeResult.Merged);
        _store.Get("k").ShouldBe("later");
    }

    /// <summary>An entry is applied in memory. A small batch may meet a large value at each of its keys.</summary>
    [TestCase(5_000_000, MergeResult.Merged, 3)]
    [TestCase(6_000_000, MergeResult.Superseded, 4)]
    public void A_batch_that_would_bring_too_much_into_the_journal_loses(int valueBytes, MergeResult result, int conflicts)
    {
        var large = new string('x', valueBytes);
        for (var i = 0; i < 3; i++) Merge(2, time: 11 + (ulong)i, seen: 0, at: 20, ($"{(char)('a' + i)}", large));
        Merge(3, time: 14, seen: 0, at: 21, ("a", "1"), ("b", "2"), ("c", "3"), ("d", "4")).ShouldBe(result);
        _store.Get("a").ShouldBe(result == MergeResult.Merged ? "1" : large);
        Journal().Count.ShouldBe(conflicts);
        Merge(3, time: 15, seen: 0, at: 22, ("a", "alone")).ShouldBe(MergeResult.Merged);
    }

    [Test]
    public void A_loser_whose_time_to_live_is_over_is_not_kept()
    {
        Write(1, at: 10, fast: false, ("k", "a"));
        Apply(WithExpiry(MergePayload(3, Ticks(12), 0, at: 20, ("k", "b")), 15)).ShouldBe(MergeResult.Superseded);
        Journal().ShouldBeEmpty();
    }

    /// <summary>One replica still has a tombstone or an expired value, and another has dropped it. Both must decide alike.</summary>
    [TestCase(1ul, "BelowFloor k=new of n3, winner 0.0")]
    [TestCase(2ul, null)]
    public void A_dead_record_below_the_GC_horizon_counts_as_absent_and_the_horizon_decides(ulong seen, string? conflict)
    {
        foreach (var key in (string[])["deleted", "expired", "never there"])
        {
            Close();
            Open();
            Write(1, at: 10, fast: false, (key == "never there" ? "j" : "k", "old"));
            if (key == "deleted") Apply(Deletion(node: 3, at: 11));
            else if (key == "expired")
                Apply([.. Header(EntryKind.Write, 3, at: 11, fast: true), .. WithExpiry(MergePayload(3, 0, 0, 0, ("k", "old")), 12)[MergeHead.End..]]);
            else Write(3, at: 11, fast: true, ("j", "old"));
            byte[] gcHorizon = GcHorizonEntry.Of(new LogIndex(2));
            Header(EntryKind.GcHorizon, 1, at: 13, fast: false).CopyTo(gcHorizon, 0);
            Apply(gcHorizon);
            _store.GcHorizon.ShouldBe(new LogIndex(2));
            Merge(3, time: 14, seen, at: 20, ("k", "new")).ShouldBe(conflict is null ? MergeResult.Merged : MergeResult.Superseded, key);
            _store.Get("k").ShouldBe(conflict is null ? "new" : null, key);
            Journal().ShouldBe(conflict is null ? [] : [conflict], key);
            if (conflict is null) InfoOf("k").Base.ShouldBe(new LogIndex(2), key);
        }
    }

    /// <summary>Records, marks and rivals' values may be in tables, not in memory.</summary>
    [Test]
    public void Records_that_are_not_in_memory_are_read_first()
    {
        Merge(2, time: 11, seen: 0, at: 20, ("k", "earlier")).ShouldBe(MergeResult.Merged);
        _sim.Engine.FlushAll();
        var payload = MergePayload(3, Ticks(12), 0, at: 21, ("k", "later"));
        var records = EntryKinds.Of(payload).RecordsFor(_store, new LogIndex(2), payload, isAwaited: false);
        records.Read(_store);
        records.IsRead = true;
        PartitionStateMachine.TryApply(_store, new Term(1), new LogIndex(++_index), payload, false, records, null, out var outcome).ShouldBeTrue();
        outcome.Merge.ShouldBe(MergeResult.Merged);
        Journal().ShouldBe(["LaterWrite k=earlier of n2, winner 1.2"]);
        MergeMark.Of(_store, new NodeId(2)).ShouldBe(Ticks(11));
    }

    /// <summary>Minutes, so that times to live are easy to read.</summary>
    private static ulong Ticks(ulong minute) => (minute * MinuteMs) << 16;

    private MergeResult Merge(int node, ulong time, ulong seen, ulong at, params (string Key, string Value)[] puts) =>
        Apply(MergePayload(node, Ticks(time), seen, at, puts));

    private void Write(int node, ulong at, bool fast, params (string Key, string Value)[] puts)
    {
        byte[] payload = [.. new byte[EntryHeader.Size], .. Operations(puts)];
        new EntryHeader(EntryKind.Write, fast, new NodeId((ushort)node), Ticks(at)).Write(payload);
        Apply(payload);
    }

    private MergeResult Apply(byte[] payload)
    {
        EntryCheck.IsWellFormed(payload).ShouldBeTrue();
        PartitionStateMachine.TryApply(_store, new Term(1), new LogIndex(++_index), payload, false, null, null, out var outcome).ShouldBeTrue();
        return outcome.Merge;
    }

    private static byte[] Header(EntryKind kind, int node, ulong at, bool fast)
    {
        var header = new byte[EntryHeader.Size];
        new EntryHeader(kind, fast, new NodeId((ushort)node), Ticks(at)).Write(header);
        return header;
    }

    private static byte[] Deletion(int node, ulong at)
    {
        var request = new ByteBuffer();
        WriteRequest.Encode(request, WriteMode.Fast, [new WriteOperation(WriteKind.Delete, Records.Key("k"), default)]);
        return [.. Header(EntryKind.Write, node, at, fast: true), 1, 0, .. WriteRequestView.Decode(request.Written).Operations];
    }

    private static byte[] MergePayload(int node, ulong time, ulong seen, ulong at, params (string Key, string Value)[] puts)
    {
        byte[] payload = [.. new byte[MergeHead.End], .. Operations(puts)];
        new EntryHeader(EntryKind.Merge, false, new NodeId(1), Ticks(at)).Write(payload);
        new MergeHead(new NodeId((ushort)node), time, new LogIndex(seen)).Write(payload);
        return payload;
    }

    private static byte[] Operations((string Key, string Value)[] puts)
    {
        var request = new ByteBuffer();
        WriteRequest.Encode(request, WriteMode.Fast, [.. puts.Select(put => new WriteOperation(WriteKind.Put, Records.Key(put.Key), Records.Key(put.Value)))]);
        return [(byte)puts.Length, 0, .. WriteRequestView.Decode(request.Written).Operations];
    }

    /// <summary>The same with an operation that expires at a minute.</summary>
    private static byte[] WithExpiry(byte[] payload, ulong minute)
    {
        var request = new ByteBuffer();
        WriteRequest.Encode(request, WriteMode.Fast, [new WriteOperation(WriteKind.Put, Records.Key("k"), Records.Key("b"), TtlMs: minute * MinuteMs)]);
        return [.. payload[..MergeHead.End], 1, 0, .. WriteRequestView.Decode(request.Written).Operations];
    }

    private RecordInfo InfoOf(string key)
    {
        using var view = _store.Pin();
        view.TryGet(Records.Key(key), includeOverlay: false, out var info).ShouldBeTrue();
        return info;
    }

    private List<string> Journal()
    {
        var conflicts = new List<string>();
        using var view = _store.PinSystem();
        var all = view.Scan("c"u8, "d"u8, includeOverlay: false);
        while (all.MoveNext())
        {
            var conflict = Conflict.Decode(all.Value);
            conflicts.Add(
                $"{conflict.Reason} {Encoding.UTF8.GetString(conflict.Key.Span)}={Encoding.UTF8.GetString(conflict.Value.Span)} "
                    + $"of n{conflict.Node}, winner {conflict.Winner.VersionText}");
        }

        return conflicts;
    }
}
