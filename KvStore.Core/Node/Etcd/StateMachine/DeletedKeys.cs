using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd.StateMachine;

/// <summary>
/// The keys that the deletion of a range has found, with their last records. They are packed into large arrays, because the garbage collector stops all
/// threads while it moves small objects: about 100 ms for those of 100,000 keys.
/// </summary>
internal sealed class DeletedKeys(KeyRange range)
{
    private const int ChunkBytes = 128 << 10;

    private readonly List<byte[]> _chunks = [];
    private readonly ByteBuffer _last = new();

    public KeyRange Range => range;

    public void Add(ReadOnlySpan<byte> key, HistoryRecord previous)
    {
        var writer = new WireWriter(_last);
        writer.Bytes16(key);
        previous.Encode(ref writer);
        writer.Complete();
        if (_last.Length < ChunkBytes) return;
        _chunks.Add(_last.Written.ToArray());
        _last.Clear();
    }

    /// <summary>Returns them in the order in which they were added.</summary>
    public IEnumerable<(byte[] Key, HistoryRecord Previous)> Read() => _chunks.Append(_last.Written.ToArray()).SelectMany(Decode);

    private static List<(byte[] Key, HistoryRecord Previous)> Decode(byte[] chunk)
    {
        var keys = new List<(byte[], HistoryRecord)>();
        for (var reader = new WireReader(chunk); reader.Remaining > 0;) keys.Add((reader.ReadBytes16().ToArray(), HistoryRecord.Decode(ref reader)));
        return keys;
    }
}
