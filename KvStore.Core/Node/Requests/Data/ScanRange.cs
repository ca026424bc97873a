using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>The keys a page may hold: from <paramref name="Start"/>, up to but not including <paramref name="End"/> (empty = no end).</summary>
internal readonly record struct ScanRange(byte[] Start, byte[] End)
{
    public static ScanRange Of(ScanRequest scan, ReadOnlySpan<byte> resume)
    {
        var start = Later(Later(scan.Prefix.Span, scan.Start.Span), resume).ToArray();
        var end = scan.End.ToArray();
        var prefixEnd = SuccessorOf(scan.Prefix.Span);
        if (prefixEnd.Length > 0 && (end.Length == 0 || end.AsSpan().SequenceCompareTo(prefixEnd) > 0)) end = prefixEnd;
        return new ScanRange(start, end);
    }

    private static ReadOnlySpan<byte> Later(ReadOnlySpan<byte> a, ReadOnlySpan<byte> b) => a.SequenceCompareTo(b) >= 0 ? a : b;

    /// <summary>The smallest key that is greater than every key with the prefix; empty when there is none.</summary>
    public static byte[] SuccessorOf(ReadOnlySpan<byte> prefix)
    {
        var length = prefix.Length;
        while (length > 0 && prefix[length - 1] == 0xff) length--;
        if (length == 0) return [];
        var successor = prefix[..length].ToArray();
        successor[^1]++;
        return successor;
    }
}
