using System.Buffers;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Tests.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>What an idempotency id does when its write is applied. The log's time is in the first hour of 1970, and no clock is asked.</summary>
internal sealed class IdempotencyTableTests
{
    private const ulong MinuteMs = 60_000;

    private SimEngine _sim = null!;
    private PartitionStore _store = null!;

    [SetUp]
    public void Open()
    {
        _sim = new SimEngine(1);
        _store = _sim.Engine.CreatePartition(new PartitionId(3), []);
    }

    [TearDown]
    public void Close() => _sim.Dispose();

    [Test]
    public void A_retry_gets_the_first_outcome_and_has_no_effect()
    {
        var first = Apply(at: 1, "a", Put("k", "first"));
        first.Applied.ShouldBeTrue();
        Apply(at: 2, id: null, Put("k", "second"));
        Apply(at: 3, "a", Put("k", "first")).ShouldBe(first);
        _store.Get("k").ShouldBe("second");
    }

    [Test]
    public void A_failed_condition_stays_failed_on_a_retry()
    {
        var met = Apply(at: 1, id: null, Put("k", "v")).Current;
        var first = Apply(at: 2, "a", Put("other", "x"), Put("k", "w", WriteCondition.IfAbsent));
        (first.Applied, first.Current, first.FailedAt).ShouldBe((false, met, 1));
        Apply(at: 3, id: null, Delete("k"));
        Apply(at: 4, "a", Put("other", "x"), Put("k", "w", WriteCondition.IfAbsent)).ShouldBe(first);
        _store.Get("other").ShouldBeNull();
    }

    [Test]
    public void Whether_a_delete_found_its_key_is_stored_although_no_client_waited()
    {
        Apply(at: 1, id: null, Put("k", "v"));
        Apply(at: 2, "a", Delete("k"));
        Apply(at: 3, "b", Delete("k"));
        Apply(at: 4, "a", Delete("k")).Existed.ShouldBeTrue();
        Apply(at: 4, "b", Delete("k")).Existed.ShouldBeFalse();
    }

    [Test]
    public void Another_request_with_the_id_has_no_effect()
    {
        Apply(at: 1, "a", Put("k", "v"));
        Apply(at: 2, "a", Put("k", "w")).Refusal.ShouldBe(IdRefusal.Reused);
        _store.Get("k").ShouldBe("v");
    }

    [Test]
    public void Ids_expire_by_log_time()
    {
        Apply(at: 9, "a", Put("k", "v")).Applied.ShouldBeTrue();
        Apply(at: 10, id: null, Put("k", "w"));
        Apply(at: 10, "a", Put("k", "v")).Refusal.ShouldBe(IdRefusal.Expired);
        var late = Apply(at: 8, "b", Put("k", "x"));
        late.Refusal.ShouldBe(IdRefusal.Expired, "log time never goes back");
        late.Current.Timestamp.Ticks.ShouldBe(Ticks(10), "the client learns the time");
        _store.Get("k").ShouldBe("w");
    }

    [Test]
    public void An_outcome_query_returns_the_outcome_or_cancels_the_id()
    {
        var first = Apply(at: 1, "a", Put("k", "v"));
        Apply(at: 2, "a", Check("k")).ShouldBe(first);
        Apply(at: 3, "b", Check("k")).Refusal.ShouldBe(IdRefusal.Cancelled);
        Apply(at: 4, "b", Put("k", "w")).Refusal.ShouldBe(IdRefusal.TooLate);
        Apply(at: 5, "b", Check("other")).Refusal.ShouldBe(IdRefusal.Cancelled);
        _store.Get("k").ShouldBe("v");
    }

    [Test]
    public void A_check_is_only_a_condition_for_its_batch()
    {
        Apply(at: 1, id: null, Put("k", "v"));
        Apply(at: 2, id: null, Check("k", WriteCondition.IfAbsent), Put("l", "w")).Applied.ShouldBeFalse();
        Apply(at: 3, id: null, Check("m", WriteCondition.IfAbsent), Put("l", "w")).Applied.ShouldBeTrue();
        _store.Dump().ShouldBe("k=v l=w");
    }

    [Test]
    public void Tables_have_only_ids_that_have_not_expired()
    {
        var first = Apply(at: 1, "a", Put("k", "v"));
        _sim.Engine.FlushAll();
        Count().ShouldBe(1);
        Apply(at: 2, "a", Put("k", "v")).ShouldBe(first);
        Apply(at: 8, "b", Put("k", "w"));
        Apply(at: 11, id: null, Put("k", "x"));
        _sim.Engine.FlushAll();
        Count().ShouldBe(1, "b never reached a table");
        for (var i = 0; i < 4; i++)
        {
            Apply(at: 12, id: null, Put($"k{i}", "x"));
            _sim.Engine.FlushAll();
            _sim.Scheduler.RunUntilIdle();
        }

        Count().ShouldBe(0, "and a went with the next merge");
    }

    [Test]
    public void A_snapshot_has_the_ids()
    {
        var first = Apply(at: 1, "a", Put("k", "v"));
        var copy = _sim.Engine.CreatePartition(new PartitionId(4), []);
        IdempotencyTable.LoadBound(copy);
        var ingest = copy.BeginIngest(_store.Applied, _store.Configuration);
        using (var export = _store.BeginExport())
        {
            for (var more = true; more;)
            {
                var chunk = new ArrayBufferWriter<byte>();
                more = export.Read(chunk, 1 << 20);
                ingest.Write(chunk.WrittenSpan);
            }
        }

        ingest.Install();
        _store = copy;
        Apply(at: 2, "a", Put("k", "v")).ShouldBe(first);
        IdempotencyTable.LoadBound(copy);
        Apply(at: 3, "a", Put("k", "v")).ShouldBe(first);
    }

    [Test]
    public void An_id_that_expires_after_all_flushed_ones_needs_no_table()
    {
        ApplyUntil(10, "a").Applied.ShouldBeTrue();
        _sim.Engine.FlushAll();
        NeedsDisk(until: 11).ShouldBeTrue("the bound is not known yet");
        IdempotencyTable.LoadBound(_store);
        (_store.IdBound.Covers(10 * MinuteMs), _store.IdBound.Covers((10 * MinuteMs) + 1)).ShouldBe((true, false));
        NeedsDisk(until: 11).ShouldBeFalse();

        bool NeedsDisk(ulong until)
        {
            var id = IdempotencyId.Of(until * MinuteMs, "new"u8).Encoded;
            var payload = new byte[EntryOperations.Start + EntryId.SizeFor(id.Span)];
            new EntryId(id.Span, 0).Write(payload);
            return IdempotencyTable.NeedsDisk(_store, payload);
        }
    }

    [Test]
    public void A_retry_is_recognized_on_either_side_of_the_bound([Values] bool isFlushed)
    {
        IdempotencyTable.LoadBound(_store);
        ulong[] expiries = [20, 40, 30];
        var firsts = new List<PartitionStateMachine.Outcome>();
        foreach (var until in expiries)
        {
            firsts.Add(ApplyUntil(until, "a"));
            if (isFlushed) _sim.Engine.FlushAll();
            expiries.Take(firsts.Count).Select(each => ApplyUntil(each, "a")).ShouldBe(firsts);
        }
    }

    [Test]
    public void A_UUID_counts_for_an_hour_from_its_first_use([Values] bool isFlushed)
    {
        IdempotencyTable.LoadBound(_store);
        var id = IdempotencyId.Of(Guid.NewGuid());
        var first = ApplyAt(5);
        ApplyAt(64).ShouldBe(first);
        using (var system = _store.PinSystem())
            (IdempotencyTable.LongLivedBytes(system, (long)MinuteMs) > 0, IdempotencyTable.LongLivedBytes(system, 65 * (long)MinuteMs)).ShouldBe((true, 0));
        var second = ApplyAt(65);
        second.Current.ShouldNotBe(first.Current);
        ApplyAt(124).ShouldBe(second);
        _store.IdBound.Covers(ulong.MaxValue).ShouldBeFalse("other ids must still need no table");

        PartitionStateMachine.Outcome ApplyAt(ulong minute)
        {
            if (isFlushed) _sim.Engine.FlushAll();
            return _store.ApplyWrite(Ticks(minute), id, [Put("k", "v")]);
        }
    }

    private PartitionStateMachine.Outcome ApplyUntil(ulong minute, string id) =>
        _store.ApplyWrite(Ticks(1), IdempotencyId.Of(minute * MinuteMs, Records.Key(id)), [Put("k", "v")]);

    private static ulong Ticks(ulong minute) => (minute * MinuteMs) << 16;

    private static WriteOperation Put(string key, string value, WriteCondition condition = default) =>
        new(WriteKind.Put, Records.Key(key), Records.Key(value), Condition: condition);

    private static WriteOperation Delete(string key) => new(WriteKind.Delete, Records.Key(key));

    private static WriteOperation Check(string key, WriteCondition condition = default) => new(WriteKind.Check, Records.Key(key), Condition: condition);

    /// <summary>Of system records, in memory and in tables.</summary>
    private int Count()
    {
        var count = 0;
        using var view = _store.PinSystem();
        for (var all = view.Scan([], [], includeOverlay: false); all.MoveNext();) count++;
        return count;
    }

    /// <param name="at">The minute in which the entry was logged.</param>
    /// <param name="id">Ends with the tenth minute.</param>
    private PartitionStateMachine.Outcome Apply(ulong at, string? id, params WriteOperation[] operations) =>
        _store.ApplyWrite(Ticks(at), id is null ? default : IdempotencyId.Of(10 * MinuteMs, Records.Key(id)), operations);
}
