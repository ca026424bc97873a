using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.ServiceReports.Runtime;

/// <summary>The prefixes for which a node has recently dropped reports of one token. It may cover more, never less.</summary>
internal sealed class DroppedPrefixes
{
    private const int MaxPrefixBytes = 128;

    private readonly SortedList<ReadOnlyMemory<byte>, long> _droppedMs = new(KeyComparer.Instance);

    public bool IsEmpty => _droppedMs.Count == 0;

    public void Add(byte[] prefix, long nowMs)
    {
        _droppedMs[prefix.AsSpan(0, Math.Min(prefix.Length, MaxPrefixBytes)).ToArray()] = nowMs;
        if (_droppedMs.Count <= AccessToken.MostPrefixes) return;

        // The two most similar prefixes become their common one, so that a flood does not affect unrelated prefixes.
        var second = Enumerable.Range(1, _droppedMs.Count - 1).MaxBy(CommonBytes);
        var common = _droppedMs.Keys[second][..CommonBytes(second)];
        _droppedMs.RemoveAt(second);
        _droppedMs.RemoveAt(second - 1);
        _droppedMs[common] = nowMs;
    }

    public bool Overlaps(byte[] prefix, long nowMs) => _droppedMs.Any(drop =>
        IsRecent(drop.Value, nowMs) && (drop.Key.Span.StartsWith(prefix) || prefix.AsSpan().StartsWith(drop.Key.Span)));

    public void Expire(long nowMs)
    {
        for (var i = _droppedMs.Count - 1; i >= 0; i--)
            if (!IsRecent(_droppedMs.Values[i], nowMs)) _droppedMs.RemoveAt(i);
    }

    private static bool IsRecent(long droppedMs, long nowMs) => nowMs - droppedMs <= ServiceReport.SilentAfterMs;

    private int CommonBytes(int second) => _droppedMs.Keys[second - 1].Span.CommonPrefixLength(_droppedMs.Keys[second].Span);
}
