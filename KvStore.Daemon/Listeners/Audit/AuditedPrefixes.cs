using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners.Audit;

/// <summary>The keys that the setting audit.prefixes names. Its questions allocate nothing, and take no lock.</summary>
internal sealed class AuditedPrefixes(IEnumerable<byte[]> prefixes)
{
    private readonly KeyRange[] _ranges = [.. prefixes.Select(prefix => KeyRange.OfPrefix(prefix))];

    public bool IsEmpty => _ranges.Length == 0;

    /// <summary>Whether a key is audited, or whether any key with a prefix may be.</summary>
    public bool Covers(ReadOnlySpan<byte> name, bool isPrefix)
    {
        foreach (var range in _ranges)
            if (name.StartsWith(range.Start.Span) || (isPrefix && range.Start.Span.StartsWith(name))) return true;
        return false;
    }

    public bool Overlaps(in KeyRange keys)
    {
        foreach (var range in _ranges)
            if (range.Overlaps(keys)) return true;
        return false;
    }
}
