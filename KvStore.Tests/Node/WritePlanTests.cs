using System.Text;
using KvStore.Core.Node.Leases.StateMachine;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>Add, expiries, previous values and leases, on records in memory, and on those only on disk.</summary>
[TestFixture(false)]
[TestFixture(true)]
internal sealed class WritePlanTests(bool isCold)
{
    private const ulong Lease = 7;

    private SimEngine _sim = null!;
    private PartitionStore _store = null!;
    private ulong _nowMs;

    [SetUp]
    public void Open()
    {
        _sim = new SimEngine(1, options: SimEngine.SmallOptions with { BlockCacheBytes = 0 });
        _store = _sim.Engine.CreatePartition(new PartitionId(3), []);
        _nowMs = 1_000;
    }

    [TearDown]
    public void Close() => _sim.Dispose();

    [TestCase(null, 5, 5)]
    [TestCase("-7", 5, -2)]
    [TestCase(" +40\r\n", 2, 42)]
    [TestCase("9223372036854775806", 1, long.MaxValue)]
    public void An_add_stores_and_returns_the_sum(string? before, long amount, long sum)
    {
        if (before is not null) Apply(Put("n", before));
        Apply(Add("n", amount)).Results.ShouldBe([new ReturnedValues(0, sum, null)]);
        _store.Get("n").ShouldBe($"{sum}");
    }

    [TestCase("", OperationFailure.NotANumber)]
    [TestCase("1.5", OperationFailure.NotANumber)]
    [TestCase("1 2", OperationFailure.NotANumber)]
    [TestCase("9223372036854775808", OperationFailure.NotANumber)]
    [TestCase("000000000000000000000000000000001", OperationFailure.NotANumber)]
    [TestCase("9223372036854775807", OperationFailure.Overflow)]
    public void An_add_that_fails_undoes_its_batch_and_a_retry_fails_alike(string before, OperationFailure failure)
    {
        Apply(Put("n", before));
        var outcome = ApplyOnce("id", Put("other", "x"), Add("n", 1));
        (outcome.Applied, outcome.Failure, outcome.FailedAt).ShouldBe((false, failure, 1));
        (_store.Get("n"), _store.Get("other")).ShouldBe((before, null));
        Apply(Put("n", "1"));
        ApplyOnce("id", Put("other", "x"), Add("n", 1)).ShouldBe(outcome);
    }

    [TestCase("1", -1, 0L, null, "0", null)]
    [TestCase("0", -1, 0L, null, "0", OperationFailure.BelowMin)]
    [TestCase("9", 1, null, 10L, "10", null)]
    [TestCase("10", 1, 0L, 10L, "10", OperationFailure.AboveMax)]
    [TestCase("9223372036854775807", 1, null, 10L, "9223372036854775807", OperationFailure.AboveMax)]
    public void An_add_stays_within_its_bounds(string before, long amount, long? min, long? max, string after, OperationFailure? failure)
    {
        Apply(Put("n", before));
        var outcome = ApplyOnce("id", WriteOperation.AddWithin("n", amount, min, max));
        (outcome.Applied ? default(OperationFailure?) : outcome.Failure, _store.Get("n")).ShouldBe((failure, after));
    }

    [Test]
    public void Operations_see_those_before_them_but_conditions_do_not_and_a_retry_gets_the_same_values()
    {
        Apply(Put("n", "1"));
        WriteOperation[] batch =
        [
            Add("n", 1) with { ReturnsPrevious = true }, Delete("n") with { ReturnsPrevious = true },
            Put("n", "10") with { ReturnsPrevious = true, Condition = WriteCondition.IfPresent }, Add("n", 1),
        ];
        foreach (var _ in Enumerable.Range(0, 2))
        {
            ApplyOnce("id", batch).Results!.Select(result => (result.Position, result.Sum, TextOf(result.Previous)))
                .ShouldBe([(0, 2, "1"), (1, null, "2"), (3, 11, null)]);
            _store.Get("n").ShouldBe("11");
        }

        Apply(Put("absent", "x") with { Condition = WriteCondition.IfPresent }).Applied.ShouldBeFalse();
    }

    [Test]
    public void A_query_for_an_outcome_gets_the_first_sum_and_no_previous_value()
    {
        var query = new WriteOperation(WriteKind.Check, Records.Key("other"));
        Apply(Put("secret", "v"), Put("n", "1"));
        ApplyOnce("id", Put("secret", "w") with { ReturnsPrevious = true }, Add("n", 2) with { ReturnsPrevious = true }, Add("n", 4));
        ApplyOnce("id", query).Results.ShouldBe([new ReturnedValues(0, 3, null)]);
        ApplyOnce("no add", Delete("secret") with { ReturnsPrevious = true });
        ApplyOnce("no add", query).Results.ShouldBeNull();
    }

    [Test]
    public void A_lone_check_that_returns_the_value_is_no_query_for_an_outcome()
    {
        Apply(Put("k", "v"));
        TextOf(ApplyOnce("id", new WriteOperation(WriteKind.Check, Records.Key("k")) { ReturnsPrevious = true }).Results![0].Previous).ShouldBe("v");
    }

    [Test]
    public void An_add_keeps_the_expiry_and_its_own_counts_only_for_a_new_record()
    {
        var add = Add("n", 1) with { TtlMs = 100, ReturnsPrevious = true };
        Apply(add);
        _nowMs += 60;
        Apply(add).Results![0].Sum.ShouldBe(2);
        _nowMs += 60;
        Apply(add).Results.ShouldBe([new ReturnedValues(0, 1, null)]);
    }

    [Test]
    public void A_change_of_the_expiry_keeps_the_newest_value([Values(0, 5, 100_000)] int bytes)
    {
        var value = new string('v', bytes);
        Apply(Put("k", "old") with { TtlMs = 10 });
        var put = Apply(Put("k", value) with { TtlMs = 10 }).Current;
        var changed = Apply(Expire("k", 500)).Current;
        changed.ShouldNotBe(put);
        (_store.Get("k"), InfoOf("k").ExpiresAtMs, InfoOf("k").Revision).ShouldBe((value, (long)_nowMs + 500, changed));
        Apply(WriteOperation.Persist("k")).Applied.ShouldBeTrue();
        (_store.Get("k"), InfoOf("k").ExpiresAtMs).ShouldBe((value, 0));
    }

    [Test]
    public void A_change_of_the_expiry_revives_nothing_and_a_retry_fails_alike(
        [Values("never written", "deleted", "expired", "deleted in the batch")] string fate, [Values] bool persists)
    {
        if (fate != "never written") Apply(Put("k", "v") with { TtlMs = fate == "expired" ? 1UL : 100 });
        if (fate == "deleted") Apply(Delete("k"));
        WriteOperation[] batch =
        [
            fate == "deleted in the batch" ? Delete("k") : Put("other", "x"),
            persists ? WriteOperation.Persist("k") : Expire("k", 500),
        ];
        var outcome = ApplyOnce("id", batch);
        (outcome.Applied, outcome.Failure, outcome.FailedAt).ShouldBe((false, OperationFailure.Absent, 1));
        _store.Get("other").ShouldBeNull();
        Apply(Put("k", "new"));
        ApplyOnce("id", batch).ShouldBe(outcome);
        InfoOf("k").ExpiresAtMs.ShouldBe(0);
    }

    [Test]
    public void A_repeated_change_of_the_expiry_does_not_extend_it_again()
    {
        Apply(Put("k", "v"));
        var first = ApplyOnce("id", Expire("k", 500)).Current;
        var expiryMs = InfoOf("k").ExpiresAtMs;
        _nowMs += 100;
        (ApplyOnce("id", Expire("k", 500)).Current, InfoOf("k").ExpiresAtMs).ShouldBe((first, expiryMs));
    }

    [Test]
    public void A_change_of_the_expiry_sees_its_condition_and_the_operations_before_it()
    {
        var old = Apply(Put("k", "old")).Current.Version;
        Apply(Put("k", "new"), Expire("k", 500)).Applied.ShouldBeTrue();
        (_store.Get("k"), InfoOf("k").ExpiresAtMs).ShouldBe(("new", (long)_nowMs + 500));
        var late = Apply(WriteOperation.Persist("k", WriteCondition.IfVersion(old.Term.Value, old.Index.Value)));
        (late.Applied, late.Failure).ShouldBe((false, OperationFailure.Condition));
        Apply(WriteOperation.Persist("k") with { ExpiresAtMs = 1 }, Expire("k", 500)).Failure
            .ShouldBe(OperationFailure.Absent);
    }

    [Test]
    public void The_values_whose_expiry_changes_have_a_limit_together()
    {
        const int count = 256;
        Apply(Put("k", new string('v', (Limits.BatchBytes / count) + 1)));
        var outcome = Apply([.. Enumerable.Repeat(Expire("k", 500), count)]);
        (outcome.Failure, outcome.FailedAt).ShouldBe((OperationFailure.KeptTooLarge, count - 1));
    }

    [Test]
    public void A_put_keeps_only_the_expiry_of_a_live_record()
    {
        var keep = Put("k", "new") with { KeepsTtl = true };
        Apply(Put("k", "old") with { TtlMs = 100 });
        var expiryMs = InfoOf("k").ExpiresAtMs;
        Apply(keep);
        (_store.Get("k"), InfoOf("k").ExpiresAtMs).ShouldBe(("new", expiryMs));
        _nowMs += 100;
        Apply(keep with { Condition = WriteCondition.IfPresent }).Applied.ShouldBeFalse();
        Apply(keep);
        (_store.Get("k"), InfoOf("k").ExpiresAtMs).ShouldBe(("new", 0));
    }

    [Test]
    public void A_record_stays_with_its_lease_whatever_is_done_to_its_expiry()
    {
        Apply(Grant(), Leased("k"));
        Apply(Expire("k", 500)).Failure.ShouldBe(OperationFailure.Leased);
        Apply(WriteOperation.Persist("k")).Failure.ShouldBe(OperationFailure.Leased);
        Apply(Put("k", "new") with { KeepsTtl = true });
        (_store.Get("k"), InfoOf("k").Lease).ShouldBe(("new", Lease));
        Apply(Revoke());
        _store.Get("k").ShouldBeNull();
    }

    [Test]
    public void Previous_values_have_a_limit_together()
    {
        Apply(Put("a", new string('a', Limits.PreviousBytes)), Put("b", "b"));
        Apply(Delete("a") with { ReturnsPrevious = true }, Delete("b") with { ReturnsPrevious = true }).Failure.ShouldBe(OperationFailure.PreviousTooLarge);
        foreach (var _ in Enumerable.Range(0, 2))
            ApplyOnce("id", Delete("a") with { ReturnsPrevious = true }).Results![0].Previous!.Length.ShouldBe(Limits.PreviousBytes);
    }

    [Test]
    public void A_revocation_deletes_exactly_the_keys_that_are_still_attached()
    {
        Apply(Grant(), Leased("kept"), Leased("counted"), Leased("overwritten"), Leased("detached"));
        Apply(Leased("moved"));
        Apply(Add("counted", 1), Put("overwritten", "plain"));
        Apply(Grant() with { Lease = 8 }, Leased("moved") with { Lease = 8 });
        Apply(Put("detached", "plain"), Leased("late"), Revoke()).Applied.ShouldBeTrue();
        ((string[])["kept", "counted", "overwritten", "detached", "moved", "late"]).Where(key => _store.Get(key) is not null)
            .ShouldBe(["overwritten", "detached", "moved"]);
        using var system = _store.PinSystem();
        LeaseRecords.All(system).Select(lease => lease.Id).ShouldBe([8UL]);
        (system.TryGet(LeaseRecords.ListKeyOf(Lease), includeOverlay: false, out var list) && !list.IsTombstone).ShouldBeFalse();
    }

    [Test]
    public void A_lease_is_granted_once_and_needs_its_name()
    {
        foreach (var operation in (WriteOperation[])[Leased("k"), Renew(), Revoke()]) Apply(operation).Failure.ShouldBe(OperationFailure.LeaseGone);
        Apply(Grant()).Applied.ShouldBeTrue();
        Apply(Grant()).Failure.ShouldBe(OperationFailure.LeaseExists);
        foreach (var operation in (WriteOperation[])[Renew(), Revoke()])
            Apply(operation with { Key = Records.Key("other") }).Failure.ShouldBe(OperationFailure.LeaseGone);
    }

    [Test]
    public void A_renewal_defeats_a_revocation_of_the_version_before()
    {
        var granted = Apply(Grant(), Leased("k")).Current.Version;
        var renewed = Apply(Renew()).Current.Version;
        Apply(Revoke() with { Condition = WriteCondition.IfVersion(granted.Term.Value, granted.Index.Value) }).Applied.ShouldBeFalse();
        _store.Get("k").ShouldNotBeNull();
        Apply(Revoke() with { Condition = WriteCondition.IfVersion(renewed.Term.Value, renewed.Index.Value) }).Applied.ShouldBeTrue();
        _store.Get("k").ShouldBeNull();
    }

    [TestCase(4, Limits.LeaseKeys)]
    [TestCase(Limits.KeyBytes, Limits.LeaseKeyBytes / Limits.KeyBytes)]
    public void A_full_lease_takes_a_key_again_when_one_has_left(int keyBytes, int count)
    {
        string[] keys = [.. Enumerable.Range(0, count + 1).Select(number => $"{number}".PadLeft(keyBytes, 'k'))];
        Apply(Grant());
        Apply([.. keys[..count].Select(Leased)]).Applied.ShouldBeTrue();
        Apply(Leased(keys[0])).Applied.ShouldBeTrue();
        Apply(Leased(keys[count])).Failure.ShouldBe(OperationFailure.LeaseFull);
        Apply(Delete(keys[0]));
        Apply(Leased(keys[count])).Applied.ShouldBeTrue();
        Apply(Revoke());
        keys.ShouldAllBe(key => _store.Get(key, false) == null);
    }

    private static string? TextOf(byte[]? value) => value is null ? null : Encoding.UTF8.GetString(value);

    private static WriteOperation Put(string key, string value) => new(WriteKind.Put, Records.Key(key), Records.Key(value));

    private static WriteOperation Leased(string key) => Put(key, "1") with { Lease = Lease };

    private static WriteOperation Delete(string key) => new(WriteKind.Delete, Records.Key(key));

    private static WriteOperation Add(string key, long amount) => WriteOperation.Add(Records.Key(key), amount);

    private static WriteOperation Expire(string key, long ttlMs) =>
        WriteOperation.Expire(key, TimeSpan.FromMilliseconds(ttlMs));

    private static WriteOperation Grant() => WriteOperation.Grant(Records.Key("name"), Lease, TimeSpan.FromSeconds(15));

    private static WriteOperation Renew() => WriteOperation.Renew(Records.Key("name"), Lease);

    private static WriteOperation Revoke() => WriteOperation.Revoke(Records.Key("name"), Lease);

    private RecordInfo InfoOf(string key)
    {
        using var view = _store.Pin();
        view.TryGet(Records.Key(key), includeOverlay: false, out var info).ShouldBeTrue();
        return info;
    }

    private PartitionStateMachine.Outcome Apply(params WriteOperation[] operations) => ApplyOnce(null, operations);

    private PartitionStateMachine.Outcome ApplyOnce(string? id, params WriteOperation[] operations)
    {
        if (isCold) _sim.Engine.FlushAll();
        return _store.ApplyWrite(++_nowMs << 16, id is null ? default : IdempotencyId.Of(60_000, Records.Key(id)), operations);
    }
}
