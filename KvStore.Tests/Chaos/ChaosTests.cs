using KvStore.Tests.Chaos.Runs;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Chaos;

/// <summary>
/// Short runs of the chaos command; `./build.sh chaos` makes the long ones. They run alone, because other tests would
/// starve the nodes and their emulated network, and so cause elections that no fault explains.
/// </summary>
[TestFixture]
[NonParallelizable]
[Slow]
internal sealed class ChaosTests
{
    private const string SeedVariable = "KVD_CHAOS_SEED";

    /// <summary>These fault kinds find the most in a short run. The seed decides how long each lasts.</summary>
    [Test]
    public void Real_processes_keep_their_guarantees_under_faults() => Check(
        "--seconds 40", ChaosFaultKind.KillPrimary, ChaosFaultKind.IsolateFromPeers, ChaosFaultKind.PausePrimary, ChaosFaultKind.PowerCut,
        ChaosFaultKind.Deafen, ChaosFaultKind.DiskFull);

    /// <summary>The split lasts long enough for detached writes, which nodes accept after three seconds.</summary>
    [Test]
    public void Writes_on_both_sides_of_a_split_leave_a_trace() => Check("--sequence splits --seconds 8", ["isolate-from-peers", "isolate-all-from-peers"]);

    [Test]
    public void A_command_under_a_lock_runs_once_and_a_watch_follows_a_forced_recovery() =>
        Check("--sequence locks --rounds 16", ["kill-holders", "isolate", "pause-holders", "slow-disk"])
            .ShouldMatch("16 lock-rounds\n.* [1-4] fenced writes of the old copy were refused");

    /// <summary>No fault excuses a failed request here.</summary>
    [Test]
    public void Clients_do_not_notice_membership_changes() =>
        Check("--seconds 20 --partitions 64", ChaosFaultKind.Join, ChaosFaultKind.Leave, ChaosFaultKind.ReplaceDead);

    private static void Check(string options, params ChaosFaultKind[] kinds) =>
        Check($"{options} --nodes 3 --faults {string.Join(',', kinds.Select(ChaosFault.NameOf))} --in-order", [.. kinds.Select(ChaosFault.NameOf)]);

    /// <param name="faults">The faults that the run must have injected.</param>
    private static string Check(string options, string[] faults)
    {
        if (ChaosCommand.BlockedReason() is { } blockedReason) Assert.Ignore(blockedReason);
        var seed = Environment.GetEnvironmentVariable(SeedVariable) is { Length: > 0 } given ? given : "1";
        var arguments = $"{options} --seed {seed}";
        var (status, output) = Run(["chaos", .. arguments.Split(' ')]);
        TestContext.Out.WriteLine(output);

        // CI keeps only the first lines of a failure, and cuts long ones.
        var lines = output.Split('\n');
        var violations = lines.Where(line => line.StartsWith("VIOLATION", StringComparison.Ordinal))
            .Concat(lines.Where(line => line.Contains("STALL of")))
            .SelectMany(line => line.Chunk(200)).Select(part => $"{new string(part)}\n");
        if (status != 0) Assert.Fail($"again: ./build.sh chaos {arguments}\n{string.Concat(violations)}{output}");
        foreach (var fault in faults) output.ShouldContain($"FAULT {fault}");
        output.ShouldMatch(@"(?s)event loops of n1: 4\n.*of n2: 1\n.*of n3: 16\n");
        output.TrimEnd().ShouldEndWith(" passed, 0 failed");
        return output;
    }

    private static (int Status, string Output) Run(string[] arguments)
    {
        var program = Environment.ProcessPath!;
        string[] self = Path.GetFileNameWithoutExtension(program) == "dotnet" ? [typeof(ChaosTests).Assembly.Location] : [];
        var result = new ProcessRunner(program, [.. self, .. arguments]).Run();
        return (result.ExitCode, result.Error + result.Out);
    }
}
