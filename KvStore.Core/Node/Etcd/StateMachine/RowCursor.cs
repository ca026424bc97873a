using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd.StateMachine;

/// <summary>Reads the rows of the history in order, one part at a time. It may block on the disk.</summary>
internal ref struct RowCursor(EtcdHistoryView history, long revision, int part = 0)
{
    /// <summary>A scan costs about as much to open as so many lookups, and little afterwards.</summary>
    private const int LookupsBeforeScan = 32;

    private RecordIterator _scan;
    private ReadOnlySpan<byte> _value;
    private bool _isScanning;
    private int _steps;

    /// <summary>The revision of the current part. At the end, it is the first one that was not read.</summary>
    public long Revision { get; private set; } = revision;

    public int Part { get; private set; } = part;

    public int Parts { get; private set; }

    /// <summary>The encoded size of the current part.</summary>
    public readonly int Bytes => _value.Length;

    /// <summary>Whether the cursor has ended at a row that is gone or incomplete.</summary>
    public readonly bool IsAtGap => Revision <= history.Revision;

    public bool MoveNext()
    {
        if (_steps++ > 0 && ++Part >= Parts) (Revision, Part) = (Revision + 1, 0);
        if (Revision > history.Revision) return false;
        if (_steps % LookupsBeforeScan == 0 && !_isScanning && history.HasPart(Revision, Part))
        {
            _scan = history.ScanRows(Revision, Part, long.MaxValue);
            _isScanning = true;
        }

        RecordInfo info;
        if (_isScanning)
        {
            if (!_scan.MoveNext() || !EtcdHistoryRow.IsKeyOf(_scan.Key, Revision, Part) || (info = _scan.Info).IsTombstone) return false;
            _value = _scan.Value;
        }
        else if (!history.TryFindRow(Revision, Part, withValue: true, out info, out _value)) return false;

        Parts = EtcdHistoryRow.PartsOf(info);
        return EtcdHistoryRow.IsComplete(_value);
    }

    /// <summary>Returns the changes of the current part that lie in a range. Call it before any other read of a system record.</summary>
    public readonly List<HistoryChange> ChangesIn(KeyRange keys) => EtcdHistoryRow.Decode(_value, keys).Changes!;
}
