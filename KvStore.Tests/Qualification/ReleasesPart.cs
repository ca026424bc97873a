using System.Xml.Linq;
using KvStore.Tests.Processes;
using KvStore.Tests.Releases;

namespace KvStore.Tests.Qualification;

/// <summary>Runs the tests that need the executables of older releases. Each is one check, which a skip fails.</summary>
internal sealed class ReleasesPart : IPart
{
    public TimeSpan TimeLimit => TimeSpan.FromMinutes(40);

    public Task RunAsync(Checks checks, string directory, CancellationToken stop) =>
        Task.Run(() => Run(checks, directory), stop);

    private static void Run(Checks checks, string directory)
    {
        var (settings, logs) = (Path.Combine(directory, "releases.runsettings"), Sandbox.LogsIn(directory));
        new XElement("RunSettings", new XElement("NUnit", new XElement("TestOutputXml", logs))).Save(settings);
        string[] arguments =
        [
            typeof(ReleasesPart).Assembly.Location, "--no-ansi", "--settings", settings,
            "--filter", $"TestCategory={OldReleaseAttribute.Category}",
        ];
        var run = new ProcessRunner("dotnet", arguments) { Timeout = Timeout.InfiniteTimeSpan }.Run();
        var tests = Directory.GetFiles(logs, "*.xml").SelectMany(file => XDocument.Load(file).Descendants("test-case"));
        foreach (var test in tests)
        {
            var message = test.Descendants("message").FirstOrDefault()?.Value ?? "";
            checks.Check(test.Attribute("name")!.Value, test.Attribute("result")!.Value == "Passed", message);
        }

        checks.Summary = $"{checks.Passed} tests with {Release.All.Count() - 1} releases";
        checks.Check("the test runner succeeds", run.ExitCode == 0, $"{run}");
    }
}
