using System.Text;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Services.Turns;
using KvStore.Daemon.Ctl.Services.Watching;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Services;

internal sealed class RunChoiceTests
{
    /// <summary>A letter is a value from the cluster, and a number lets so many seconds pass.</summary>
    [TestCase("", "", "Behind None")]
    [TestCase("a", "a", "Trial None")]
    [TestCase("a ok a", "a", "Current None")]
    [TestCase("a b c ok ok", "a c", "Current None")]
    [TestCase("a b a ok", "a", "Current None")]
    [TestCase("a fail 1 fail 1", "a a", "Trial HasFailed")]
    [TestCase("a fail 1 fail 2 fail 3", "a a a", "Rejected HasFailed")]
    [TestCase("a fail 1 fail 2 fail b", "a a a b", "Trial None")]
    [TestCase("a ok b fail a", "a b a", "Trial None")]
    [TestCase("a 600", "a", "Trial None")]
    [TestCase("a 600 b 59", "a", "Trial None")]
    [TestCase("a b 30 c 30", "a", "Behind IsStalled")]
    [TestCase("a b 30 a 30", "a", "Trial None")]
    [TestCase("a b 60 fail ok", "a b", "Current None")]
    public void Inputs_lead_to_runs(string inputs, string expectedRuns, string standing)
    {
        var (choice, runs, now, latest) = (new RunChoice(), new List<string>(), TimeSpan.Zero, "");
        foreach (var input in inputs.Split(' ', StringSplitOptions.RemoveEmptyEntries))
        {
            if (int.TryParse(input, out var seconds)) choice.Advance(now += TimeSpan.FromSeconds(seconds));
            else if (input.Length > 1) choice.OnExit(new ChildExit(input == "ok" ? 0 : 1), now);
            else choice.OnRecords([RecordOf(latest = input)], isStale: false, now);
            if (!choice.MustRun && !choice.WantsRun) continue;
            choice.Start();
            runs.Add(latest);
        }

        string.Join(' ', runs).ShouldBe(expectedRuns);
        $"{choice.Standing().State} {choice.Standing().Marks}".ShouldBe(standing);
    }

    [Test]
    public void A_change_needs_the_turn_after_a_failed_run_too()
    {
        var choice = new RunChoice();
        choice.OnRecords([], isStale: false, default);
        choice.Start();
        choice.OnExit(new ChildExit(1), default);
        choice.OnRecords([RecordOf("a")], isStale: false, default);
        choice.Advance(TimeSpan.FromHours(1));
        (choice.MustRun, choice.TurnNeed).ShouldBe((false, TurnNeed.Take));
    }

    private static ScanRecord RecordOf(string value) =>
        new("k"u8.ToArray(), Encoding.UTF8.GetBytes(value), default, null);
}
