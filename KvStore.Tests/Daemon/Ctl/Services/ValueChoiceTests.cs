using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Services.Exec;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Services;

internal sealed class ValueChoiceTests
{
    /// <summary>A letter is a version from the cluster, which is stale with a ?. A ! marks a start with the copy.</summary>
    [TestCase(null, "a start pass pass", "run a, save a")]
    [TestCase(null, "a start crash", "run a, exit")]
    [TestCase(null, "a? start pass", "run a")]
    [TestCase(null, "a? start pass a", "run a, save a")]
    [TestCase(null, "a start pass a", "run a, save a, save a")]
    [TestCase(null, "a start pass b start crash start pass", "run a, save a, run b, run a!")]
    [TestCase("a", "a start crash", "run a, exit")]
    [TestCase("a", "b start crash start crash", "run b, run a!, exit")]
    [TestCase("a", "b start crash start pass b none b start", "run b, run a!, run a!")]
    [TestCase("a", "b start crash start c start pass", "run b, run a!, run c, save c")]
    [TestCase("a", "b start crash start a b start", "run b, run a!, run b")]
    [TestCase("a", "b start c start crash start", "run b, run c, run a!")]
    [TestCase("a", "b start c crash start", "run b, run c")]
    [TestCase("a", "b start c pass", "run b")]
    [TestCase("a", "b start pass crash", "run b, save b, exit")]
    [TestCase("a", "b? start pass crash", "run b, exit")]
    [TestCase("a", "b? start killed start", "run b, run a!")]
    [TestCase("a", "b start done", "run b, exit")]
    [TestCase("a", "b start terminated", "run b, exit")]
    [TestCase("a", "b none start", "run b")]
    [TestCase("a", "none start crash", "run a!, exit")]
    [TestCase("a", "none start pass b start", "run a!, run b")]
    [TestCase("a", "none start pass a", "run a!, save a")]
    public void Inputs_lead_to_work(string? saved, string inputs, string expected)
    {
        var choice = new ValueChoice(saved is null ? null : ValuesOf(saved));
        var work = new List<string>();
        foreach (var input in inputs.Split(' '))
        {
            if (input == "start") work.Add($"run {choice.Start().Variables[0].Value}{(choice.Reason is null ? "" : "!")}");
            else if (input == "pass") choice.OnTrialPassed();
            else if (input == "none") choice.OnNoValues("outage");
            else if (ExitOf(input) is not { } exit) choice.OnValues(ValuesOf(input));
            else if (!choice.OnExit(exit)) work.Add("exit");
            if (choice.TakeSave() is { } good) work.Add($"save {good.Variables[0].Value}");
        }

        string.Join(", ", work).ShouldBe(expected);
    }

    private static ValueSet ValuesOf(string input) => new([], [("NAME", input[..1])], IsStale: input.EndsWith('?'));

    private static ChildExit? ExitOf(string input) => input switch
    {
        "done" => new ChildExit(0),
        "crash" => new ChildExit(3),
        "killed" => ChildExit.Killed,
        "terminated" => ChildExit.OfWaitStatus(ProcessSyscalls.SigTerm),
        _ => null,
    };
}
