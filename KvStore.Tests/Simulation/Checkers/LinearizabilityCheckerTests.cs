using System.Diagnostics;
using KvStore.Core.Primitives;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Simulation.Checkers.RegisterAction;
using static KvStore.Tests.Simulation.Checkers.RegisterOutcome;

namespace KvStore.Tests.Simulation.Checkers;

[NonParallelizable]
internal sealed class LinearizabilityCheckerTests
{
    [Test]
    public void An_empty_history_is_linearizable() => LinearizabilityChecker.Check([]).Verdict.ShouldBe(LinearizabilityVerdict.Linearizable);

    [Test]
    public void A_get_may_see_a_concurrent_put_or_not()
    {
        Linearizable(At(1, 4, Put, "a"), At(2, 3, Get, "a"));
        Linearizable(At(1, 4, Put, "a"), At(2, 3, Get, null));
    }

    [Test]
    public void A_get_after_a_put_must_see_it() =>
        Violated(At(1, 2, Put, "a"), At(3, 4, Get, null)).ShouldContain("get -> absent [3, 4]");

    [Test]
    public void A_stale_get_is_a_violation() =>
        Violated(At(1, 2, Put, "a"), At(3, 4, Put, "b"), At(5, 6, Get, "b"), At(7, 8, Get, "a")).ShouldContain("get -> a [7, 8]");

    [Test]
    public void Gets_cannot_see_two_writes_alternately() =>
        Violated(At(1, 20, Put, "a"), At(2, 21, Put, "b"), At(3, 4, Get, "a"), At(5, 6, Get, "b"), At(7, 8, Get, "a"));

    [Test]
    public void A_value_that_no_client_wrote_is_a_violation() =>
        Violated(At(1, 2, Put, "a"), At(3, 4, Get, "c")).ShouldContain("no write");

    [Test]
    public void A_put_that_was_not_applied_must_never_be_seen() =>
        Violated(At(1, 2, Put, "a") with { Outcome = NotApplied }, At(3, 4, Get, "a")).ShouldContain("no write");

    [Test]
    public void A_put_of_unknown_outcome_may_be_seen_late_or_never()
    {
        var unknown = At(1, 0, Put, "a") with { Outcome = Unknown };
        Linearizable(unknown, At(2, 3, Get, null), At(4, 5, Get, null));
        Linearizable(unknown, At(2, 3, Get, null), At(4, 5, Get, "a"), At(6, 7, Get, "a"));
        Violated(unknown, At(2, 3, Get, "a"), At(4, 5, Get, null));
        Violated(unknown, At(2, 3, Put, "b"), At(4, 5, Get, "a"), At(6, 7, Get, "b"));
    }

    [Test]
    public void A_delete_of_unknown_outcome_explains_one_absence()
    {
        var unknown = At(3, 0, Delete, null) with { Outcome = Unknown };
        Linearizable(At(1, 2, Put, "a"), unknown, At(4, 5, Get, "a"), At(6, 7, Get, null));
        Violated(At(1, 2, Put, "a"), unknown, At(4, 5, Get, null), At(6, 7, Put, "b"), At(8, 9, Get, null));
    }

    [Test]
    public void Only_one_put_if_absent_wins()
    {
        Violated(At(1, 5, PutIfAbsent, "a"), At(2, 6, PutIfAbsent, "b"));
        Linearizable(At(1, 5, PutIfAbsent, "a"), At(2, 6, PutIfAbsent, "b") with { Outcome = ConditionFailed });
        Violated(At(1, 2, PutIfAbsent, "b") with { Outcome = ConditionFailed });
    }

    [Test]
    public void Only_one_of_two_conditional_puts_on_one_revision_wins()
    {
        var first = At(1, 2, Put, "a") with { Revision = "1.1@1" };
        var one = At(3, 8, PutIfVersion, "b") with { Expected = "1.1@1", Revision = "1.2@2" };
        var other = At(4, 9, PutIfVersion, "c") with { Expected = "1.1@1", Revision = "1.3@3" };
        Violated(first, one, other);
        Linearizable(first, one, other with { Outcome = ConditionFailed, Revision = "1.2@2" });
        Violated(first, one, other with { Outcome = ConditionFailed, Revision = "1.1@1" }).ShouldContain("although it met");
    }

    [Test]
    public void A_conditional_delete_meets_what_it_demands()
    {
        var put = At(1, 2, Put, "a") with { Revision = "1.1@1" };
        var delete = At(3, 4, DeleteIfVersion, null) with { Expected = "1.1@1" };
        Linearizable(put, delete, At(5, 6, Get, null));
        Violated(put, delete, At(5, 6, Get, "a"));
        Violated(put, At(3, 4, Put, "b") with { Revision = "1.2@2" }, delete with { InvokedAt = 5, ReturnedAt = 6 });
    }

    [Test]
    public void A_delete_that_says_what_it_found_is_held_to_it()
    {
        Violated(At(1, 2, Delete, null) with { Existed = true });
        Linearizable(At(1, 2, Delete, null) with { Existed = false }, At(3, 4, Put, "a"), At(5, 6, Delete, null) with { Existed = true });
        Violated(At(1, 2, Put, "a"), At(3, 4, Delete, null) with { Existed = false });
    }

    [Test]
    public void A_revision_belongs_to_one_write_and_one_value()
    {
        Violated(At(1, 2, Put, "a") with { Revision = "1.1@1" }, At(3, 4, Put, "b") with { Revision = "1.1@1" }).ShouldContain("one revision");
        Violated(At(1, 2, Put, "a") with { Revision = "1.1@1" }, At(3, 4, Get, "b") with { Revision = "1.1@1" }).ShouldContain("not written with it");
    }

    [Test]
    public void Keys_are_checked_one_by_one_and_the_bad_one_is_named()
    {
        var result = LinearizabilityChecker.Check(
            [At(1, 2, Put, "a"), At(3, 4, Get, null) with { Key = "other" }, At(5, 6, Get, "a"), At(7, 8, Get, "z") with { Key = "x" }]);
        result.Key.ShouldBe("x");
    }

    [Test]
    public void The_explanation_names_the_first_impossible_answer()
    {
        var history = new RandomHistory(7) { Clients = 8 }.Generate(2_000);
        var at = history.FindIndex(1_000, o => o.Action == Get && o.Value is not null);
        var stale = history.First(o => o.Action == Get && o.Value is not null);
        history[at] = history[at] with { Value = stale.Value, Revision = stale.Revision };
        var explanation = LinearizabilityChecker.Check(history).Explanation;
        explanation.ShouldContain($"with this one none does:\n  {history[at]}");
        explanation.ShouldContain("would both have to come first");
    }

    [Test]
    public void A_search_that_is_given_up_says_so()
    {
        List<RegisterOperation> history =
            [.. Enumerable.Range(0, 30).Select(i => At(i + 1, 100 + i, Delete, null)), At(1, 90, Get, "a"), At(1, 95, Put, "a"), At(201, 202, Get, "a")];
        LinearizabilityChecker.Check(history, maxStates: 3).Verdict.ShouldBe(LinearizabilityVerdict.Undecided);
    }

    /// <summary>The shortcuts of the search against the bare definition, on histories that are right and on the same with an answer changed.</summary>
    [TestCase(true, true, int.MaxValue)]
    [TestCase(true, false, int.MaxValue)]
    [TestCase(false, true, int.MaxValue)]
    [TestCase(false, false, 3)]
    public void The_verdict_is_that_of_the_definition(bool withRevisions, bool withDetails, int values)
    {
        var violations = 0;
        for (ulong seed = 1; seed <= 4_000; seed++)
        {
            var random = new Prng(seed);
            var history = new RandomHistory(seed)
            {
                Clients = random.Next(2, 6),
                UnknownPercent = random.Next(3) * 20,
                DeletePercent = random.Next(4) * 12,
                WithRevisions = withRevisions,
                WithDetails = withDetails,
                Values = values,
            }.Generate(random.Next(3, 11));
            LinearizabilityChecker.Check(history).Verdict.ShouldBe(LinearizabilityVerdict.Linearizable, $"seed {seed}\n{Text(history)}");
            Disturb(history, random);
            var expected = new ExhaustiveChecker(history).IsLinearizable() ? LinearizabilityVerdict.Linearizable : LinearizabilityVerdict.Violation;
            var verdict = LinearizabilityChecker.Check(history).Verdict;
            if (verdict == LinearizabilityVerdict.Violation || !withRevisions || !new KeyHistory(history).IsUnclear)
                verdict.ShouldBe(expected, $"seed {seed}\n{Text(history)}");
            if (expected == LinearizabilityVerdict.Violation) violations++;
        }

        violations.ShouldBeGreaterThan(500);
    }

    [TestCase(0, true)]
    [TestCase(0, false)]
    [TestCase(2, true)]
    [TestCase(2, false)]
    [Slow]
    public void Ten_thousand_operations_of_64_clients_on_one_key_take_seconds(int unknownPercent, bool withRevisions)
    {
        var history = new RandomHistory(42) { Clients = 64, UnknownPercent = unknownPercent, WithRevisions = withRevisions }.Generate(10_000);
        var watch = Stopwatch.StartNew();
        LinearizabilityChecker.Check(history).ToString().ShouldBe("Linearizable");
        var stale = history.First(o => o.Action == Get && o.Value is not null);
        var at = history.FindIndex(6_000, o => o.Action == Get && o.Value is not null);
        history[at] = history[at] with { Value = stale.Value, Revision = stale.Revision };
        LinearizabilityChecker.Check(history).Explanation.ShouldContain($"with this one none does:\n  {history[at]}");
        watch.Elapsed.ShouldBeLessThan(TimeSpan.FromSeconds(30));
    }

    [Test]
    public void A_lost_write_is_found_in_a_long_history()
    {
        var history = new RandomHistory(1) { Clients = 32, DeletePercent = 0, UnknownPercent = 1 }.Generate(5_000);
        var at = history.FindIndex(3_000, o => o.Action == Get && o.Value is not null);
        history[at] = history[at] with { Value = null, Revision = null };
        LinearizabilityChecker.Check(history).Explanation.ShouldContain($"none does:\n  {history[at]}");
    }

    /// <summary>Amid deletes the search may give up, but then it points at the answer that is wrong.</summary>
    [Test]
    public void A_lost_write_among_deletes_is_never_passed_over()
    {
        var history = new RandomHistory(5) { Clients = 64, DeletePercent = 0 }.Generate(2_000);
        var late = history.Max(o => o.ReturnedAt);
        List<RegisterOperation> deletes =
            [.. Enumerable.Range(0, 40).Select(i => At(late + 1 + i, late + 100 + i, i % 2 == 0 ? Put : Delete, i % 2 == 0 ? $"w{i}" : null))];
        var result = LinearizabilityChecker.Check([.. history, .. deletes, At(late + 200, late + 201, Put, "x"), At(late + 202, late + 203, Get, null)],
            maxStates: 5_000);
        result.Verdict.ShouldNotBe(LinearizabilityVerdict.Linearizable);
        result.Explanation.ShouldContain("get -> absent");
    }

    /// <summary>Changes one answer, or one moment, of a history.</summary>
    private static void Disturb(List<RegisterOperation> history, Prng random)
    {
        var at = random.Next(history.Count);
        var operation = history[at];
        var other = history[random.Next(history.Count)];
        history[at] = operation.Action switch
        {
            Get when random.Chance(1, 4) => operation with { Value = null, Revision = null },
            Get when other.Value is not null => operation with { Value = other.Value, Revision = other.Revision },
            Delete when operation.Existed is { } existed && operation.Outcome == Ok => operation with { Existed = !existed },
            PutIfAbsent when operation.Outcome == ConditionFailed => operation with { Outcome = Ok, Revision = null },
            Put or Delete when operation.Outcome == Ok && random.Chance(1, 2) => operation with { Outcome = NotApplied },
            _ when operation.Outcome != Unknown => operation with { ReturnedAt = operation.InvokedAt + 1 },
            _ => operation with { InvokedAt = operation.InvokedAt + 20 },
        };
    }

    private static RegisterOperation At(long invoked, long returned, RegisterAction action, string? value) =>
        new() { Client = 1, Key = "k", Action = action, Outcome = Ok, InvokedAt = invoked, ReturnedAt = returned, Value = value };

    private static void Linearizable(params RegisterOperation[] history)
    {
        LinearizabilityChecker.Check(history).ToString().ShouldBe("Linearizable");
        new ExhaustiveChecker(history).IsLinearizable().ShouldBeTrue();
    }

    private static string Violated(params RegisterOperation[] history)
    {
        var result = LinearizabilityChecker.Check(history);
        result.Verdict.ShouldBe(LinearizabilityVerdict.Violation);
        return result.Explanation;
    }

    private static string Text(IEnumerable<RegisterOperation> history) => string.Join('\n', history);
}
