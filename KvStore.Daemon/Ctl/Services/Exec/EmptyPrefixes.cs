using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>
/// Decides which prefixes may be empty. The others keep their old records, because users replace a configuration by
/// deleting it and importing the new one.
/// </summary>
internal sealed class EmptyPrefixes
{
    /// <summary>The places of the prefixes that the start has accepted as empty. Null until it has decided.</summary>
    private HashSet<int>? _accepted;

    /// <summary>Whether the first current read outside a restore is still to come.</summary>
    public bool IsStarting => _accepted is null;

    /// <returns>The reading's records, with the old ones for each emptied prefix that keeps them.</returns>
    public ScanRecord[][] Fill(Reading reading, ValueSet? old)
    {
        var records = reading.Records;
        var overrides = Enumerable.Range(0, records.Length).SkipWhile(place => records[place] is []).ToHashSet();
        if (reading is { IsStale: false, MayBeRestoring: false })
            _accepted ??= [.. overrides.Where(place => records[place] is [])];

        // If the earlier prefixes are empty, too, the whole configuration is gone, and not just an override.
        overrides.IntersectWith(_accepted ?? []);
        return [.. records.Select((part, place) =>
            part is [] && !overrides.Contains(place) ? old?.Records[place] ?? [] : part)];
    }
}
