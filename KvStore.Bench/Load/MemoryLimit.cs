using System.CommandLine;

namespace KvStore.Bench.Load;

/// <summary>The sizes of a measurement with more data than memory.</summary>
internal readonly record struct MemoryLimit(int Mebibytes)
{
    private const int DataFactor = 10;
    private const int KeyBytes = 16;

    /// <summary>A process needs about half of this before it caches anything.</summary>
    private const int MinMebibytes = 128;

    /// <summary>The keys of all records must fit into one array.</summary>
    private const int MaxMebibytes = 2048;

    public long Bytes => (long)Mebibytes << 20;

    /// <summary>The block cache. The rest is for the process and the page cache.</summary>
    public long CacheBytes => Bytes / 4;

    public static Option<int?> CreateOption(string description)
    {
        var option = new Option<int?>("--memory-limit") { Description = description };
        option.Validators.Add(static result =>
        {
            if (result.Tokens is [var token] && int.TryParse(token.Value, out int mebibytes) && mebibytes is < MinMebibytes or > MaxMebibytes)
                result.AddError($"--memory-limit must be between {MinMebibytes} and {MaxMebibytes} MiB");
        });
        return option;
    }

    /// <summary>How many records have ten times the limit in keys and values.</summary>
    public int RecordsOf(int valueBytes) => (int)(DataFactor * Bytes / (KeyBytes + valueBytes));

    public override string ToString() => $"{DataFactor} x {Mebibytes} MiB";
}
