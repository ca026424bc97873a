using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd.StateMachine;

/// <summary>Encodes the changes of one entry as they come, and stores them as a <see cref="EtcdHistoryRow"/>. One thread uses it from start to end.</summary>
/// <param name="hasParts">Whether a large row is divided, as it is at feature level 3.</param>
internal sealed class EtcdHistoryRowWriter(LogIndex index, bool hasParts)
{
    /// <summary>Only a part with a single change is larger.</summary>
    private const int UsualPartBytes = 1 << 20;

    private readonly List<byte[]> _fullParts = [];
    private readonly ByteBuffer _part = SpareBuffers.Rent();

    /// <summary>The sum of <see cref="HistoryChange.Size"/> in the current part.</summary>
    private long _partBytes;
    private bool _isTooLarge;

    public void Add(HistoryChange change)
    {
        if (hasParts && _partBytes > 0 && _partBytes + change.Size > UsualPartBytes)
        {
            _fullParts.Add(_part.Written.ToArray());
            _partBytes = 0;
        }

        if (_partBytes == 0) BeginPart([]);
        _partBytes += change.Size;
        _isTooLarge |= _partBytes > EtcdHistoryRow.MaxPartBytes;
        if (_isTooLarge) return;
        var writer = new WireWriter(_part);
        change.Encode(ref writer);
        writer.Complete();
    }

    /// <summary>Stores the row of a new revision. Without parts, it becomes the newest row.</summary>
    public void Put(IRecordWriter store, in CommittedEntry entry, long revision)
    {
        if (_isTooLarge)
        {
            _fullParts.Clear();
            BeginPart(null);
        }

        var last = _fullParts.Count;
        var info = new RecordInfo(entry.Revision, 0, IsTombstone: false) { Revisions = new KeyRevisions(0, revision, hasParts ? last + 1 : 0) };
        for (var part = 0; part < last; part++) store.PutSystem(index, EtcdHistoryRow.KeyOf(revision, part), _fullParts[part], info);
        store.PutSystem(index, hasParts ? EtcdHistoryRow.KeyOf(revision, last) : EtcdHistoryRow.NewestKey, _part.Written, info);
        SpareBuffers.Return(_part);
    }

    private void BeginPart(List<HistoryChange>? changes)
    {
        _part.Clear();
        new EtcdHistoryRow(index, changes).Encode(_part);
    }
}
