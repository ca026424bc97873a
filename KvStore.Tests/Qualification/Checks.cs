namespace KvStore.Tests.Qualification;

/// <summary>Collects and prints the results of one part. Any thread.</summary>
internal sealed class Checks(TextWriter progress)
{
    private readonly Lock _gate = new();
    private readonly List<string> _failures = [];

    public int Passed { get; private set; }

    /// <summary>The part's main figures, for its row of the table.</summary>
    public string Summary { get; set; } = "";

    public IReadOnlyList<string> Failures
    {
        get
        {
            lock (_gate) return [.. _failures];
        }
    }

    /// <summary>Records a result, and returns it. The part continues after a failure.</summary>
    /// <param name="evidence">It is printed after a failure.</param>
    public bool Check(string claim, bool holds, string evidence = "")
    {
        lock (_gate)
        {
            if (holds) Passed++;
            else _failures.Add(claim);
            progress.WriteLine(holds ? $"ok    {claim}" : $"FAIL  {claim}\n{evidence}".TrimEnd());
        }

        return holds;
    }

    public void Log(string line)
    {
        lock (_gate) progress.WriteLine($"      {line}");
    }
}
