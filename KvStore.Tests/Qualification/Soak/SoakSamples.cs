namespace KvStore.Tests.Qualification.Soak;

/// <summary>Sizes are in MiB. <see cref="Disk"/> is the data directory without the WAL.</summary>
internal enum Measure { Rss, RssAnon, Heap, Memtable, Cache, Descriptors, Threads, Files, Wal, Disk, Succeeded, Failed }

/// <summary>The readings of each process and each kind of work. They also go to a file, one on each line.</summary>
internal sealed class SoakSamples(string path, double runSeconds) : IDisposable
{
    private readonly Dictionary<(string, Measure), List<Reading>> _readings = [];
    private readonly StreamWriter _file = new(path) { AutoFlush = true };

    /// <summary>The time of the readings that are added next.</summary>
    public double Second { get; set; }

    public double RunSeconds => runSeconds;

    public void Add(string subject, Measure measure, double value)
    {
        _readings.TryAdd((subject, measure), []);
        _readings[(subject, measure)].Add(new Reading(Second, value));
        _file.WriteLine(FormattableString.Invariant($"{Second:F0}\t{subject}\t{measure}\t{value:0.###}"));
    }

    public double Last(string subject, Measure measure) => _readings[(subject, measure)][^1].Value;

    public Trend TrendOf(string subject, Measure measure) =>
        Trend.OfLastThird(_readings[(subject, measure)], runSeconds);

    /// <summary>Returns a line with the last readings.</summary>
    public string Describe(string subject) => string.Join("  ",
        from measure in Enum.GetValues<Measure>()
        where _readings.ContainsKey((subject, measure))
        select $"{measure} {Last(subject, measure):0.#}");

    public void Dispose() => _file.Dispose();
}
