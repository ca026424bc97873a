using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Services.Exec;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Services;

internal sealed class ValueChoiceTests
{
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
    [TestCase("a", "b start pass crash", "run b, save b, exit")]
    [TestCase("a", "b? start pass crash", "run b, exit")]
    [TestCase("a", "b? start killed start", "run b, run a!")]
    [TestCase("a", "b start done", "run b, exit")]
    [TestCase("a", "b start terminated", "run b, exit")]
    [TestCase("a+", "b start done start pause start done start", "run b, run a!, run b, run a!")]
    [TestCase("a+", "b start terminated start", "run b, run a!")]
    [TestCase("a+", "b start signalled", "run b, exit")]
    [TestCase("a+", "a start done", "run a, exit")]
    [TestCase("a+", "b start pass done", "run b, save b, exit")]
    [TestCase(null, "a start pass b start done start", "run a, save a, run b, run a!")]
    [TestCase(null, "a start b start done", "run a, run b, exit")]
    [TestCase("a", "b start wait pass pass", "run b")]
    [TestCase("a", "b start wait pass lock crash start", "run b, run a!")]
    [TestCase("a", "b start wait pass lock pass", "run b, save b")]
    [TestCase("a", "b start pass wait crash", "run b, save b, exit")]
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
            else if (input == "pause") choice.Advance(TimeSpan.MaxValue);
            else if (input is "wait" or "lock") choice.OnLock(new("k", input == "wait"), TimeSpan.Zero);
            else if (input == "reject") Reject(choice);
            else if (input == "none") choice.OnNoValues("outage");
            else if (ExitOf(input) is not { } exit) Offer(choice, ValuesOf(input));
            else if (!choice.OnExit(exit, TimeSpan.Zero)) work.Add("exit");
            if (choice.TakeSave() is { } good) work.Add($"save {good.Variables[0].Value}");
        }

        string.Join(", ", work).ShouldBe(expected);
    }

    /// <summary>A number lets so many seconds pass. "ok" and "bad" end the check that runs.</summary>
    [TestCase("a", "b start 0 ok", "run b, check, save b, Current")]
    [TestCase("a", "b start 0 bad 1 bad 1 ok 9", "run b, check, check, check, save b, Current")]
    [TestCase("a", "b start 0 bad 0", "run b, check, Trial")]
    [TestCase("a", "b start 0 9", "run b, check, Trial")]
    [TestCase("a", "b start 0 bad 1 bad 1 bad start", "run b, check, check, check, stop, run a, Trial")]
    [TestCase("a", "b start 0 crash start ok", "run b, check, run a, Trial")]
    [TestCase(null, "a start 0 bad 1 bad 1 bad 4", "run a, check, check, check, Rejected")]
    [TestCase(null, "a start 0 bad 1 bad 1 bad 5 ok", "run a, check, check, check, check, save a, Current")]
    [TestCase("a", "a start 0 bad 1 bad 1 bad 5 bad", "run a, check, check, check, check, Rejected")]
    [TestCase("a", "none start 0 bad 1 bad 1 bad 5", "run a, check, check, check, check, Behind")]
    public void Checks_decide_a_trial(string? saved, string inputs, string expected)
    {
        var choice = new ValueChoice(TimeSpan.Zero, new Random(1)) { HasCheck = true };
        if (saved is not null) choice.OnLoaded(ValuesOf(saved));
        var (work, now) = (new List<string>(), TimeSpan.Zero);
        foreach (var input in inputs.Split(' '))
        {
            if (int.TryParse(input, out var seconds)) choice.Advance(now += TimeSpan.FromSeconds(seconds));
            else if (input == "start") work.Add($"run {Start(choice)}");
            else if (input is "ok" or "bad") choice.OnCheck(input == "ok" ? null : "the check timed out", now);
            else if (input == "none") choice.OnNoValues("outage");
            else if (input == "crash") choice.OnExit(new ChildExit(3), now).ShouldBeTrue();
            else Offer(choice, ValuesOf(input) with { IsWatched = true });
            if (choice.TakeCheck(now) is not null) work.Add("check");
            if (choice.TakeSave() is { } good) work.Add($"save {good.Variables[0].Value}");
            if (!choice.MustStop) continue;
            work.Add("stop");
            choice.OnStopping();
            choice.OnExit(new ChildExit(0), now).ShouldBeTrue();
        }

        string.Join(", ", work.Append($"{choice.Standing(now).State}")).ShouldBe(expected);
    }

    [Test]
    public void The_clock_of_a_trial_stops_while_the_command_waits_for_a_lock()
    {
        var choice = new ValueChoice(TimeSpan.FromMinutes(1), new Random(1));
        Offer(choice, ValuesOf("a") with { IsWatched = true });
        _ = Start(choice);
        At(4, waits: false).ShouldBe("Trial None: its trial ends within 60 s");
        At(10, waits: true).ShouldBe("Trial None: it waits for a lock");
        At(70, waits: true).ShouldBe("Current IsStandby: standby: it waits for the lock k");
        At(500, waits: false).ShouldBe("Trial None: its trial ends within 50 s");
        choice.TakeSave().ShouldBeNull();
        At(550, waits: false).ShouldBe("Current None: it holds the lock k");
        choice.TakeSave().ShouldNotBeNull();

        string At(int seconds, bool waits)
        {
            var now = TimeSpan.FromSeconds(seconds);
            choice.OnLock(new("k", waits), now);
            choice.Advance(now);
            var standing = choice.Standing(now);
            return $"{standing.State} {standing.Marks}: {standing.Reason}";
        }
    }

    private static string Start(ValueChoice choice)
    {
        if (choice.IsPausing) choice.Advance(TimeSpan.MaxValue);
        var values = choice.Start();
        choice.OnRunning(TimeSpan.Zero);
        return values.Variables[0].Value;
    }

    private static void Reject(ValueChoice choice)
    {
        for (var attempt = 0; attempt < 2; attempt++)
        {
            if (attempt > 0) choice.Advance(TimeSpan.MaxValue);
            _ = Start(choice);
            choice.OnExit(new ChildExit(3), TimeSpan.Zero).ShouldBeTrue();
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
