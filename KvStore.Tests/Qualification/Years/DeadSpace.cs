using System.Security.Cryptography;
using System.Text;
using KvStore.Tests.Processes;

namespace KvStore.Tests.Qualification.Years;

/// <summary>A few large values die among many tiny ones, so only their bytes can tell that a compaction pays.</summary>
internal sealed class DeadSpace(Checks checks, KvdCluster cluster, MovedClocks clocks)
{
    private const int TinyKeys = 10_000;

    /// <summary>So many values of 1 MiB are deleted, and as many overwritten. Each half exceeds the limit.</summary>
    private const int LargeKeys = 32;

    /// <summary>Twice the live data of under 1 MiB, and 16 MiB.</summary>
    private const int MaxTableMiB = 18;

    /// <summary>Each jump of this length starts one round of garbage collection.</summary>
    private static readonly TimeSpan s_round = TimeSpan.FromMinutes(11);

    public async Task FillAsync()
    {
        Import("tiny", TinyKeys, () => "x");
        foreach (var prefix in (string[])["deleted", "overwritten"])
            Import(prefix, LargeKeys, () => Convert.ToBase64String(RandomNumberGenerator.GetBytes(3 << 18)));

        // After these flushes, the values have left level 0, whose tables would soon be merged in any case.
        await foreach (var _ in clocks.StepAsync(s_round, 6)) WriteLightly();
        await LiveUntilAsync("the large values are in tables", sizes => sizes.Min() > 1.5 * LargeKeys);
    }

    /// <summary>Returns a summary.</summary>
    public async Task<string> FreeAsync()
    {
        RunAsProgram("", "delete", "--prefix", "deleted/");
        Import("overwritten", LargeKeys, () => "x");
        var start = clocks.Age;
        await LiveUntilAsync("their space returns within a day", sizes => sizes.Max() <= MaxTableMiB);
        var count = cluster.DoneEventually("scan", "tiny/", "--count", "--quorum");
        checks.Check("the tiny values stay", count.Out == $"{TinyKeys}\n", $"{count}");
        return $"dead space returned after {(clocks.Age - start).TotalHours:F1} h";
    }

    private async Task LiveUntilAsync(string claim, Func<double[], bool> holds)
    {
        double[] sizes = [];
        await foreach (var _ in clocks.StepAsync(s_round, (int)(TimeSpan.FromDays(1) / s_round)))
        {
            WriteLightly();
            sizes = await Task.WhenAll(
                cluster.Nodes.Select(async node => await node.MetricAsync("kvd_sstable_bytes") / (1 << 20)));
            if (holds(sizes)) break;
        }

        checks.Check(
            $"{claim} ({sizes.Min():F1} to {sizes.Max():F1} MiB)", holds(sizes), $"{cluster.Operate("gc", "why")}");
    }

    private void WriteLightly() => cluster.DoneEventually("put", $"session/{clocks.Age.Ticks}", "x", "--ttl", "5m");

    private void Import(string prefix, int count, Func<string> value)
    {
        var lines = Enumerable.Range(0, count)
            .Select(number => $$"""{"key":"{{prefix}}/{{number}}","value":"{{value()}}"}""");
        RunAsProgram(string.Join('\n', lines), "import", "-");
    }

    /// <summary>The history would keep the values that a manual command destroys.</summary>
    private void RunAsProgram(string input, params string[] words) =>
        new ProcessRunner(KvdBinary.Ctl, ["--endpoints", cluster.Nodes[0].LocalSocket, .. words])
        {
            Input = Encoding.UTF8.GetBytes(input),
            Variables = { ["KVCTL_MANUAL"] = "false" },
        }.Output();
}
