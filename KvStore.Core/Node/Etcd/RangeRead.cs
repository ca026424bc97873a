using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd;

/// <summary>One Range operation: it counts, filters, sorts and limits. With a limit, it keeps only about twice as many records in memory.</summary>
/// <param name="capacityBytes">What is left of the response's size.</param>
internal sealed class RangeRead(RangeRequest request, long capacityBytes)
{
    private List<KeyValue> _found = [];
    private long _bytes;
    private long _count;

    private bool IsSorted => request.SortTarget != SortTarget.Key || request.SortOrder == SortOrder.Descend;

    private bool IsFiltered => (request.MinModRevision | request.MaxModRevision | request.MinCreateRevision | request.MaxCreateRevision) != 0;

    /// <summary>
    /// Whether no later record can be part of the response. One more than the limit is kept, to tell whether there are more. With a sort target but no order,
    /// etcd sorts only those first ones.
    /// </summary>
    private bool IsComplete => request.CountOnly
        || (request.Limit > 0 && _found.Count > request.Limit && (!IsSorted || (request.SortOrder == SortOrder.None && !IsFiltered)));

    public RangeResponse Run(Keyspace keyspace)
    {
        var needsValues = !request.KeysOnly || request.SortTarget == SortTarget.Value;
        keyspace.Visit(EtcdKeys.RangeOf(request.Key.Span, request.RangeEnd.Span), request.Revision, () => needsValues && !IsComplete, Take);
        Sort();
        var more = request.Limit > 0 && _found.Count > request.Limit;
        if (more) _found.RemoveRange((int)request.Limit, _found.Count - (int)request.Limit);
        if (request.KeysOnly) _found.ForEach(record => record.Value = ByteString.Empty);
        return new RangeResponse { Kvs = { _found }, More = more, Count = _count };
    }

    private static bool IsWithin(long revision, long min, long max) => (min == 0 || revision >= min) && (max == 0 || revision <= max);

    private bool Take(ReadOnlySpan<byte> key, HistoryRecord record)
    {
        _count++;
        if (IsComplete || !IsWithin(record.ModRevision, request.MinModRevision, request.MaxModRevision)
            || !IsWithin(record.CreateRevision, request.MinCreateRevision, request.MaxCreateRevision))
            return true;
        _found.Add(KeyValues.Of(key, record));
        _bytes += _found[^1].CalculateSize();
        if (request.Limit > 0 && (_found.Count / 2 > request.Limit || _bytes > 2 * capacityBytes)) Trim();

        // The caller checks the exact size. This bounds the memory until then.
        return _bytes <= 2 * capacityBytes ? true : throw EtcdException.ResponseTooLarge;
    }

    private void Trim()
    {
        Sort();
        if (_found.Count > request.Limit) _found.RemoveRange((int)request.Limit + 1, _found.Count - (int)request.Limit - 1);
        _bytes = _found.Sum(record => (long)record.CalculateSize());
    }

    /// <summary>The sort is stable, so equal records stay in the order of their keys.</summary>
    private void Sort()
    {
        if (!IsSorted) return;
        var sign = request.SortOrder == SortOrder.Descend ? -1 : 1;
        _found = [.. _found.Order(Comparer<KeyValue>.Create((one, other) => sign * request.SortTarget switch
        {
            SortTarget.Version => one.Version.CompareTo(other.Version),
            SortTarget.Create => one.CreateRevision.CompareTo(other.CreateRevision),
            SortTarget.Mod => one.ModRevision.CompareTo(other.ModRevision),
            SortTarget.Value => one.Value.Span.SequenceCompareTo(other.Value.Span),
            _ => one.Key.Span.SequenceCompareTo(other.Key.Span),
        }))];
    }
}
