using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Services.Exec;
using KvStore.Daemon.Ctl.Services.Turns;
using KvStore.Protocol.Services;
using KvStore.Tests.Rollouts;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Services;

internal sealed class ValueChoiceTests
{
    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(10);

    /// <summary>
    /// A letter is a version from the cluster, which is stale with a ?. A ! marks a start with the copy, and a + a copy
    /// that the same command line has proven.
    /// </summary>
    [TestCase(null, "a start pass pass", "run a, save a")]
    [TestCase(null, "a start crash", "run a, exit")]
    [TestCase(null, "a? start pass", "run a")]
    [TestCase(null, "a? start pass a", "run a, save a")]
    [TestCase(null, "a start pass a", "run a, save a")]
    [TestCase(null, "a start pass b reject start pass", "run a, save a, run a!")]
    [TestCase("a", "a start crash", "run a, exit")]
    [TestCase("a", "b start crash start pause start crash start crash", "run b, run a!, run b, run a!, exit")]
    [TestCase("a", "b start crash start crash start crash start crash", "run b, run a!, run b, run a!, exit")]
    [TestCase("a", "b start crash start pass done start pass", "run b, run a!, run b, save b")]
    [TestCase("a", "b start crash start pass pause start pass", "run b, run a!, run b, save b")]
    [TestCase("a", "b reject start pass b none b start", "run a!, run a!")]
    [TestCase("a", "b reject start c start pass", "run a!, run c, save c")]
    [TestCase("a", "b reject start a b start", "run a!, run b")]
    [TestCase("a", "b start crash c start crash pause start", "run b, run c, run c")]
    [TestCase("a", "b start c crash start", "run b, run c")]
    [TestCase("a", "b start c pass pass", "run b, save b")]
    [TestCase("a", "none start b pass", "run a!")]
    [TestCase("a", "b start pass crash start", "run b, save b, save a, run a!")]
    [TestCase("a", "b start pass minute crash", "run b, save b, exit")]
    [TestCase("a", "b start pass a start pass crash", "run b, save b, run a, save a, exit")]
    [TestCase("a", "b start pass crash pause start pass crash pause start",
        "run b, save b, save a, run b, save b, save a, run a!")]
    [TestCase("a", "b? start pass crash start", "run b, run a!")]
    [TestCase("a", "b? start killed start", "run b, run a!")]
    [TestCase("a", "b start done", "run b, exit")]
    [TestCase("a", "b start terminated", "run b, exit")]
    [TestCase("a+", "b start done start pause start done start", "run b, run a!, run b, run a!")]
    [TestCase("a+", "b start terminated start", "run b, run a!")]
    [TestCase("a+", "b start signalled", "run b, exit")]
    [TestCase("a+", "a start done", "run a, exit")]
    [TestCase("a", "b start pass done", "run b, save b, exit")]
    [TestCase("a+", "b start pass done start", "run b, save b, save a, run a!")]
    [TestCase("a+", "b start pass minute done", "run b, save b, exit")]
    [TestCase(null, "a start pass b start done start", "run a, save a, run b, run a!")]
    [TestCase(null, "a start b start done", "run a, run b, exit")]
    [TestCase("a", "b start wait pass pass", "run b")]
    [TestCase("a", "b start wait pass lock crash start", "run b, run a!")]
    [TestCase("a", "b start wait pass lock pass", "run b, save b")]
    [TestCase("a", "b start pass wait minute crash", "run b, save b, exit")]
    [TestCase("a", "b none start", "run b")]
    [TestCase("a", "none start crash", "run a!, exit")]
    [TestCase("a", "none start pass b start", "run a!, run b")]
    [TestCase("a", "none start pass a", "run a!, save a")]
    public void Inputs_lead_to_work(string? saved, string inputs, string expected)
    {
        var choice = new ValueChoice(TimeSpan.Zero, new Random(1));
        if (saved is not null) choice.OnLoaded(ValuesOf(saved), isProven: saved.EndsWith('+'));
        var work = new List<string>();
        foreach (var input in inputs.Split(' '))
        {
            if (input == "start") work.Add($"run {Start(choice)}{(choice.Reason is null ? "" : "!")}");
            else if (input == "pass") choice.Advance(TimeSpan.Zero);
            else if (input == "pause") choice.Advance(s_pause);
            else if (input == "minute") choice.Advance(TimeSpan.FromMinutes(1));
            else if (input is "wait" or "lock") choice.OnLock(new("k", input == "wait"), TimeSpan.Zero);
            else if (input == "reject") Reject(choice);
            else if (input == "none") choice.OnNoValues("outage");
            else if (ExitOf(input) is not { } exit) Offer(choice, ValuesOf(input));
            else if (choice.OnExit(exit, TimeSpan.Zero) is not null) work.Add("exit");
            if (choice.TakeSave() is { } good) work.Add($"save {good.Variables[0].Value}");
        }

        string.Join(", ", work).ShouldBe(expected);
    }

    /// <summary>
    /// "12ok" and "12bad" are so many seconds in which each check succeeds, or fails. The copy's start took 5 s.
    /// </summary>
    [TestCase(null, "a start 10ok", "run a, Trial")]
    [TestCase(null, "a start 11ok", "run a, save a at 11, Current")]
    [TestCase(null, "a start 90bad 11ok", "run a, save a at 101, Current")]
    [TestCase(null, "a start 299bad", "run a, Trial")]
    [TestCase(null, "a start 300bad", "run a, Rejected")]
    [TestCase(null, "a start 999bad 20ok", "run a, save a at 1011, Current")]
    [TestCase("a", "a start 99bad", "run a, Rejected")]
    [TestCase("a", "none start 99bad", "run a, Behind")]
    [TestCase("a", "b start 14bad 31ok", "run b, save b at 45, Current")]
    [TestCase("a", "b start 15bad start 99ok", "run b, stop at 15, run a, Rejected")]
    [TestCase("a", "b start 3ok 9bad 19ok", "run b, save b at 31, Current")]
    [TestCase(null, "a start 11ok b start 11bad 1ok", "run a, save a at 11, run b, Trial")]
    [TestCase("a", "b start 3ok 10bad", "run b, stop at 13, Rejected")]
    [TestCase("a", "b start 29ok 5bad 1ok", "run b, save b at 35, Current")]
    [TestCase("a", "b start 31ok 5bad", "run b, save b at 31, Trial")]
    [TestCase("a", "b start 31ok 600bad", "run b, save b at 31, Rejected")]
    [TestCase("a", "b start 31ok 600bad 5ok", "run b, save b at 31, Current")]
    [TestCase("a", "b start 46ok crash 10ok start 55ok", "run b, save b at 31, save a at 46, run b, Trial")]
    public void Checks_decide_a_trial(string? saved, string inputs, string expected)
    {
        var choice = new ValueChoice(TimeSpan.FromSeconds(10), new Random(1)) { HasCheck = true };
        if (saved is not null) choice.OnLoaded(ValuesOf(saved), startTime: TimeSpan.FromSeconds(5));
        var (work, now) = (new List<string>(), TimeSpan.Zero);
        foreach (var input in inputs.Split(' '))
        {
            if (input == "start") work.Add($"run {choice.Start().Variables[0].Value}");
            if (input == "start") choice.OnRunning(now);
            else if (input == "none") choice.OnNoValues("outage");
            else if (input == "crash") choice.OnExit(new ChildExit(3), now).ShouldBeNull();
            else if (!char.IsAsciiDigit(input[0])) Offer(choice, ValuesOf(input) with { IsWatched = true });
            else for (var left = int.Parse(input.TrimEnd("okbad").ToString()); left > 0; left--) Tick(input[^1] == 'k');
            Save();
        }

        string.Join(", ", work.Append($"{choice.Standing().State}")).ShouldBe(expected);

        void Tick(bool succeeds)
        {
            now += TimeSpan.FromSeconds(1);
            if (choice.TakeCheck(now) is not null) choice.OnCheck(succeeds ? null : "the check timed out", now);
            choice.Advance(now);
            Save();
            if (choice.DecideStop(mayRestart: false, "") is null) return;
            work.Add($"stop at {now.TotalSeconds}");
            choice.OnExit(new ChildExit(0), now).ShouldBeNull();
        }

        void Save()
        {
            if (choice.TakeSave() is { } good) work.Add($"save {good.Variables[0].Value} at {now.TotalSeconds}");
        }
    }

    [TestCase(600, 25, null)]
    [TestCase(600, 45, null)]
    [TestCase(24, 5, null)]
    [TestCase(24, 25, true)]
    [TestCase(44, 45, true)]
    public void A_clean_exit_is_no_crash_of_a_worker_that_never_ran_much_longer(int before, int after, bool? endsTurn)
    {
        var choice = new ValueChoice(TimeSpan.FromSeconds(10), new Random(1));
        foreach (var (values, seconds) in ((string, int)[])[("a", before), ("b", after)])
        {
            Offer(choice, ValuesOf(values) with { IsWatched = true });
            _ = Start(choice);
            choice.Advance(TimeSpan.FromSeconds(seconds));
            _ = choice.TakeSave();
        }

        (choice.OnExit(new ChildExit(0), TimeSpan.FromSeconds(after))?.EndsTurn).ShouldBe(endsTurn);
    }

    /// <summary>The cluster may have newer values, which the next instance would try as well.</summary>
    [TestCase("a", true, TurnNeed.Release)]
    [TestCase("a?", true, TurnNeed.Keep)]
    [TestCase("a", false, TurnNeed.Keep)]
    public void A_turn_ends_only_with_values_that_are_known_to_be_the_latest(string read, bool isWatched, TurnNeed need)
    {
        var choice = new ValueChoice(TimeSpan.FromSeconds(10), new Random(1));
        Offer(choice, ValuesOf("a") with { IsWatched = true });
        _ = Start(choice);
        choice.Advance(TimeSpan.FromMinutes(1));
        Offer(choice, ValuesOf(read) with { IsWatched = isWatched });
        choice.TurnNeed.ShouldBe(need);
    }

    [Test]
    public void A_standby_saves_what_a_holder_has_proven_and_has_its_own_trial_with_the_lock()
    {
        var choice = new ValueChoice(TimeSpan.FromMinutes(1), new Random(1));
        var holder = Reports.Of(2, "a/");
        Offer(choice, ValuesOf("a") with { IsWatched = true, Digests = [holder.Sources[0].Digest] });
        _ = Start(choice);
        At(4, waits: false).ShouldBe("Trial: its trial ends within 60 s");
        At(10, waits: true).ShouldBe("Trial: it waits for a lock");
        At(70, waits: true).ShouldBe("Trial: standby: no holder of its lock has proven these values");
        Hear(holder with { State = ServiceState.Trial }).ShouldBeNull();
        _ = At(75, waits: true);
        Hear(holder).ShouldNotBeNull();
        At(80, waits: true).ShouldBe("Current: standby: it waits for the lock k");
        At(500, waits: false).ShouldBe("Trial: its trial ends within 60 s");
        At(560, waits: false).ShouldBe("Current: it holds the lock k");

        string At(int seconds, bool waits)
        {
            var now = TimeSpan.FromSeconds(seconds);
            choice.OnLock(new("k", waits), now);
            choice.Advance(now);
            return $"{choice.Standing().State}: {choice.Standing().Reason}";
        }

        ValueSet? Hear(ServiceReport report)
        {
            choice.TakeQuestion().ShouldBeTrue();
            choice.OnOthers(new OtherInstances(Reports.Of(1).Process, [Reports.Source("a/")], Reports.Reply(report)));
            return choice.TakeSave();
        }
    }

    [Test]
    public void A_crash_with_the_previous_values_too_does_not_blame_the_change()
    {
        var choice = new ValueChoice(TimeSpan.Zero, new Random(1));
        choice.OnLoaded(ValuesOf("a"));
        Offer(choice, ValuesOf("b"));
        for (var run = 0; run < 3; run++)
        {
            _ = Start(choice);
            choice.OnExit(new ChildExit(3), TimeSpan.Zero).ShouldBeNull();
        }

        choice.Standing().Reason.ShouldBe("exited with 3, also with the previous values");
        choice.Standing().Marks.HasFlag(ServiceMarks.HasCopyFailed).ShouldBeTrue();
    }

    private static string Start(ValueChoice choice)
    {
        if (choice.IsPausing) choice.Advance(s_pause);
        var values = choice.Start();
        choice.OnRunning(TimeSpan.Zero);
        return values.Variables[0].Value;
    }

    private static void Reject(ValueChoice choice)
    {
        for (var attempt = 0; attempt < 2; attempt++)
        {
            if (attempt > 0) choice.Advance(s_pause);
            _ = Start(choice);
            choice.OnExit(new ChildExit(3), TimeSpan.Zero).ShouldBeNull();
        }
    }

    private static void Offer(ValueChoice choice, ValueSet values)
    {
        _ = choice.OnReading(new Reading(values.Records, values.IsStale, ClusterId: 1));
        choice.OnValues(values);
    }

    private static ValueSet ValuesOf(string input) => new([], [("NAME", input[..1])], IsStale: input.EndsWith('?'));

    private static ChildExit? ExitOf(string input) => input switch
    {
        "done" => new ChildExit(0),
        "crash" => new ChildExit(3),
        "signalled" => new ChildExit(0) { FollowsSignal = true },
        "killed" => ChildExit.Killed,
        "terminated" => ChildExit.OfWaitStatus(ProcessSyscalls.SigTerm),
        _ => null,
    };
}
