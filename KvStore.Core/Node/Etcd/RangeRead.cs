using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd;

/// <summary>One Range operation: it counts, filters, sorts and limits. With a limit, it keeps only about twice as many records in memory.</summary>
/// <remarks>
/// A large range in the order of its keys may be divided into parts. The first has the whole response except the later records,
/// whose size it measures. So the listener can send the length of the message, and then pass each part on.
/// </remarks>
/// <param name="capacityBytes">What is left of the response's size.</param>
internal sealed class RangeRead(RangeRequest request, long capacityBytes, RangePart part)
{
    /// <summary>The size of all parts together.</summary>
    public const long MaxBytes = 1L << 30;

    /// <summary>A part ends after it has this size.</summary>
    private const int PartBytes = 4 << 20;

    private readonly KeyRange _keys = EtcdKeys.RangeOf(request.Key.Span, request.RangeEnd.Span);
    private readonly bool _isSorted = request.SortTarget != SortTarget.Key || request.SortOrder == SortOrder.Descend;
    private readonly bool _isFiltered = (request.MinModRevision | request.MaxModRevision | request.MinCreateRevision | request.MaxCreateRevision) != 0;
    private List<KeyValue> _found = [];
    private long _bytes;
    private long _count;
    private long _matches;
    private long? _knownCount;

    /// <summary>What the response leaves to later parts, or null.</summary>
    public RangeRest? Rest { get; private set; }

    /// <summary>
    /// Whether no later record can be part of the response. One more than the limit is kept, to tell whether there are more. With a sort target but no order,
    /// etcd sorts only those first ones.
    /// </summary>
    private bool IsComplete => request.CountOnly
        || (request.Limit > 0 && _matches > request.Limit && (!_isSorted || (request.SortOrder == SortOrder.None && !_isFiltered)));

    private bool IsPartFull => part != RangePart.Whole && !_isSorted && _bytes >= PartBytes;

    public RangeResponse Run(Keyspace keyspace, RangeCounts? counts)
    {
        var revision = request.Revision > 0 ? request.Revision : keyspace.History.Revision;
        var usesCounts = (request.CountOnly || request.Limit > 0) && !_isSorted && part != RangePart.Later && !_keys.IsKey && !keyspace.HasWrites
            && keyspace.History.ForLongWork() is not null;
        if (usesCounts) _knownCount = counts?.Take(keyspace, _keys, revision);
        var needsValues = !request.KeysOnly || request.SortTarget == SortTarget.Value;
        keyspace.Visit(_keys, request.Revision, () => needsValues && !IsComplete && !IsPartFull, Take);
        if (usesCounts && _knownCount is null) counts?.Add(_keys, revision, _count);
        Rest?.Next.Revision = revision;

        Sort();
        if (request.Limit > 0 && _found.Count > request.Limit) _found.RemoveRange((int)request.Limit, _found.Count - (int)request.Limit);
        if (request.KeysOnly) _found.ForEach(record => record.Value = ByteString.Empty);
        var response = new RangeResponse { Kvs = { _found } };
        if (part != RangePart.Later) (response.More, response.Count) = (request.Limit > 0 && _matches > request.Limit, _knownCount ?? _count);
        return response;
    }

    private static bool IsWithin(long revision, long min, long max) => (min == 0 || revision >= min) && (max == 0 || revision <= max);

    private bool Take(in RecordView record)
    {
        _count++;
        if (IsComplete) return _knownCount is null && part != RangePart.Later;
        if (!IsWithin(record.Revisions.Mod, request.MinModRevision, request.MaxModRevision)
            || !IsWithin(record.Revisions.Create, request.MinCreateRevision, request.MaxCreateRevision))
            return true;
        _matches++;
        if (IsComplete && !_isSorted) return true;
        if (IsPartFull) return Defer(record);

        _found.Add(record.ToKeyValue());
        _bytes += _found[^1].CalculateSize();
        if (request.Limit > 0 && (_found.Count / 2 > request.Limit || _bytes > 2 * capacityBytes)) Trim();

        // The caller checks the exact size. This bounds the memory until then.
        return _bytes <= 2 * capacityBytes ? true : throw EtcdException.ResponseTooLarge;
    }

    private bool Defer(in RecordView record)
    {
        Rest ??= new RangeRest
        {
            Next = new RangeRequest(request) { Key = KeyValues.KeyOf(record.Key), Limit = Math.Max(0, request.Limit - _found.Count) },
        };
        Rest.Bytes += record.EncodedBytes(!request.KeysOnly);
        return _bytes + Rest.Bytes <= MaxBytes ? part == RangePart.First : throw EtcdException.RangeTooLarge;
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
        if (!_isSorted) return;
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
