using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>
/// Holds back the first records of etcd until one has a value. etcd leaves out an empty value, so only the whole
/// export tells whether it was made with --keys-only, and must not replace anything.
/// </summary>
internal sealed class ValuelessRecords(BulkWriter writer)
{
    public const string Advice = "export the keys from etcd again without --keys-only, or give --allow-empty";

    private const int MaxBytes = 64 << 20;
    private const int BytesPerRecord = 64;

    private readonly Queue<(WriteOperation Put, long Position)> _held = [];
    private long _bytes;

    public int Count => _held.Count;

    /// <summary>The position of the first record that the writer has not got.</summary>
    public long? Position => _held.TryPeek(out var first) ? first.Position : null;

    /// <exception cref="FormatException">There are too many.</exception>
    public void Hold(in WriteOperation put, long position)
    {
        _held.Enqueue((put, position));
        _bytes += put.Key.Length + BytesPerRecord;
        if (_bytes > MaxBytes) throw new FormatException($"none of the first {Count} keys has a value: {Advice}");
    }

    public async ValueTask WriteAsync(WriteCondition condition)
    {
        while (_held.TryDequeue(out var record))
            await writer.AddAsync(record.Put with { Condition = condition }, record.Position);
    }
}
