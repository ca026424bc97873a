namespace KvStore.Tests.Qualification.Soak;

/// <summary>Judges the last third of a soak.</summary>
internal sealed class SoakVerdict(Checks checks, SoakSamples samples)
{
    private const int MaxMemoryRisePercent = 2;

    /// <summary>
    /// Connections, pool threads, tables and segments come and go. In a full run, even a leak in the rarest kind of
    /// work would add 150.
    /// </summary>
    private const int MaxCountRise = 10;

    /// <summary>
    /// The WAL changes by whole segments of 64 MiB, so it has a limit and no slope. At this load, its budget is up to
    /// three segments. One more may wait for a flush, one is the spare, and one is being filled.
    /// </summary>
    private const int MaxWalMiB = 6 * 64;

    /// <summary>
    /// Tables have a limit too, because 40 minutes can pass between two compactions, and etcd's history grows for an
    /// hour. It is twice the live data of up to 4 MiB, and the 16 MiB of dead data that may stay. The ballast, the
    /// reserve and the manifest add their fixed sizes.
    /// </summary>
    private const int MaxDiskMiB = (2 * 4) + 16 + 64 + 8 + 1;

    /// <summary>A quiet client grows until it has allocated enough for its first garbage collection.</summary>
    private const int MaxClientRiseMiB = 2;

    private const double MinShareOfRate = 0.9;

    /// <summary>Some calls are not retried, so they fail if a busy machine causes an election.</summary>
    private const double MaxFailedShare = 0.01;

    public static bool IsFlat(Trend memory) => memory.RisePercent <= MaxMemoryRisePercent;

    /// <summary>
    /// Returns the resident memory, with the rise of its anonymous pages. The other pages are code, which the kernel
    /// evicts and reloads at any time. That changes the total by up to a tenth, and would hide a leak.
    /// </summary>
    public Trend MemoryOf(string node) =>
        samples.TrendOf(node, Measure.Rss) with { Rise = samples.TrendOf(node, Measure.RssAnon).Rise };

    public void CheckNode(string node)
    {
        var memory = MemoryOf(node);
        var figures = $"{memory.RisePercent:F2} % of {memory.Mean:F1} MiB";
        checks.Check($"{node}: memory rises by at most {MaxMemoryRisePercent} % ({figures})", IsFlat(memory));
        Measure[] parts = [Measure.Rss, Measure.RssAnon, Measure.Heap, Measure.Memtable, Measure.Cache];
        checks.Log(string.Join(", ", parts.Select(part => $"{part} {samples.TrendOf(node, part).Rise:+0.0;-0.0} MiB")));
        CheckRise(node, MaxCountRise, Measure.Descriptors, Measure.Threads, Measure.Files);
        CheckSize(node, MaxWalMiB, Measure.Wal);
        CheckSize(node, MaxDiskMiB, Measure.Disk);
    }

    public void CheckClient(string client)
    {
        CheckRise(client, MaxClientRiseMiB, Measure.RssAnon);
        CheckRise(client, MaxCountRise, Measure.Descriptors, Measure.Threads);
    }

    public void CheckWork(string kind, double periodSeconds)
    {
        var (succeeded, failed) = (samples.Last(kind, Measure.Succeeded), samples.Last(kind, Measure.Failed));
        var due = samples.RunSeconds / periodSeconds;
        var lateShare = samples.TrendOf(kind, Measure.Succeeded).Rise / (due / 3);
        checks.Check(
            $"{kind}: runs at its rate ({succeeded / due:P0} in all, {lateShare:P0} in the last third)",
            Math.Min(succeeded / due, lateShare) >= MinShareOfRate);
        checks.Check(
            $"{kind}: at most {MaxFailedShare:P0} of the rounds fail ({failed} of {succeeded + failed})",
            failed <= MaxFailedShare * (succeeded + failed));
    }

    private void CheckRise(string subject, int limit, params Measure[] measures)
    {
        foreach (var measure in measures)
        {
            var (mean, _, rise) = samples.TrendOf(subject, measure);
            checks.Check(
                $"{subject}: the rise of {measure} is at most {limit} ({rise:F1} of {mean:F1})", rise <= limit);
        }
    }

    private void CheckSize(string node, int limitMiB, Measure measure)
    {
        var (_, max, rise) = samples.TrendOf(node, measure);
        checks.Check($"{node}: {measure} stays within {limitMiB} MiB ({max:F1}, rising by {rise:F1})", max <= limitMiB);
    }
}
