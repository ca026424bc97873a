using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>The records of a source, in memory. Of two with the same key, the later one counts.</summary>
internal sealed class WantedRecords(long maxBytes = 256 << 20)
{
    private const int BytesPerRecord = 256;

    private readonly Dictionary<ReadOnlyMemory<byte>, WriteOperation> _puts = new(KeyComparer.Instance);
    private long _bytes;

    public IReadOnlyCollection<WriteOperation> Puts => _puts.Values;

    /// <summary>Takes a copy of a record.</summary>
    /// <exception cref="FormatException">The source is too large.</exception>
    public void Add(in WriteOperation put)
    {
        Charge(put.Key.Length + put.Value.Length);
        var key = put.Key.ToArray();
        _puts[key] = put with { Key = key, Value = put.Value.ToArray() };
    }

    /// <summary>Counts an item of the source towards the limit.</summary>
    public void Charge(int bytes)
    {
        if ((_bytes += BytesPerRecord + bytes) > maxBytes)
            throw new FormatException($"the source takes more than {maxBytes >> 20} MiB, which is too much to compare: split it");
    }
}
