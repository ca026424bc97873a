using System.Diagnostics;
using System.Text.Json;
using KvStore.Bench.Reports;
using KvStore.Tests.Harness;
using KvStore.Tests.Processes;

namespace KvStore.Tests.Qualification;

/// <summary>`qualify [PART...]` runs what is too long for CI, each part in a sandbox, and prints one table.</summary>
internal static class QualifyCommand
{
    public const string Verb = "qualify";

    /// <summary>The folder for the files that outlast a run.</summary>
    public const string Output = "out/qualify";

    /// <summary>A sandbox is killed if it has not saved its logs and ended so long after its time limit.</summary>
    private static readonly TimeSpan s_overtime = TimeSpan.FromMinutes(2);

    public static async Task<int> RunAsync(string[] arguments)
    {
        QualifyOptions options;
        try
        {
            options = QualifyOptions.Parse(arguments);
        }
        catch (FormatException wrong)
        {
            await Console.Error.WriteLineAsync($"{Verb}: {wrong.Message}\n{QualifyOptions.Usage}");
            return 2;
        }

        if (Sandbox.Inside is { } folder) await RunInsideAndExitAsync(options.Create(options.Parts.Single()), folder);
        if (Sandbox.BlockedReason() is not { } blockedReason) return RunParts(options) ? 0 : 1;
        await Console.Error.WriteLineAsync($"{Verb}: {blockedReason}");
        return Sandbox.NotPermitted;
    }

    private static bool RunParts(QualifyOptions options)
    {
        var table = new TextTable(5, "part", "result", "checks", "time", "summary");
        var (passed, begun) = (0, 0);
        foreach (var part in options.Parts)
        {
            Console.WriteLine($"== {part} ({++begun} of {options.Parts.Count})");
            var time = Stopwatch.StartNew();
            using var sandbox = new Sandbox(Verb);
            var status = sandbox.Run(options.ArgumentsOf(part), options.Create(part).TimeLimit + s_overtime);
            var result = status == 0
                ? JsonSerializer.Deserialize<PartResult>(File.ReadAllText(ResultIn(sandbox.Folder)))!
                : new PartResult(0, [$"the part's process ends normally (status {status})"], "");
            var isPassed = result.Failures.Count == 0;
            table.Add(
                part, isPassed ? "passed" : "FAILED", $"{result.Passed} of {result.Passed + result.Failures.Count}",
                $"{(int)time.Elapsed.TotalMinutes} min {time.Elapsed.Seconds} s",
                isPassed ? result.Summary : $"not true: {result.Failures[0].Split('\n')[0]}");
            if (isPassed) passed++;
            else sandbox.KeepLogs($"{Output}/{part}-{DateTime.UtcNow:yyyyMMdd-HHmmss}");
            if (sandbox.WasInterrupted) break;
        }

        foreach (var part in options.Parts.Skip(begun)) table.Add(part, "not run", "", "", "");
        Console.Write($"\n{table}");
        return passed == options.Parts.Count;
    }

    private static async Task RunInsideAndExitAsync(IPart part, string folder)
    {
        var interrupt = Sandbox.Enter();
        Environment.SetEnvironmentVariable("TMPDIR", folder);
        Environment.SetEnvironmentVariable("no_proxy", "127.0.0.1,localhost");

        // The first use creates NUnit's context. The part inherits it, and its processes are recorded there.
        var owner = TestProcesses.CurrentTest;
        var result = await PartResult.OfAsync(part, new Checks(Console.Out), folder, interrupt);
        if (TestProcesses.FirstCrashOf(owner) is { } crash)
            result = result with { Failures = [$"no node crashes: {crash}", .. result.Failures] };
        if (result.Failures.Count > 0) Evidence.Save(TestProcesses.Of(owner), Sandbox.LogsIn(folder));
        File.WriteAllText(ResultIn(folder), JsonSerializer.Serialize(result));

        // A part that has run out of time may still have threads.
        Environment.Exit(0);
    }

    private static string ResultIn(string folder) => Path.Combine(Sandbox.LogsIn(folder), "result.json");
}
