using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// The body of a write: one operation or an atomic batch.
/// <code>
/// u8 mode, u8 flags (1 per partition), u16 count (1 to 1,000), u8 n + n bytes idempotency id (n = 0: none; see IdempotencyId)
/// the operations: see <see cref="WriteOperationView"/>
/// </code>
/// Without the flag all keys must share a partition and the batch is atomic; with it each partition's part is atomic and reports its own outcome.
/// Then the id counts in each partition by itself.
/// </summary>
internal static class WriteRequest
{
    public static void Encode(
        IBufferWriter<byte> output, WriteMode mode, WriteKind kind, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value,
        ulong ttlMs = 0, WriteCondition condition = default, ReadOnlySpan<byte> requestId = default)
    {
        var writer = new WireWriter(output);
        Begin(ref writer, mode, perPartition: false, 1, requestId);
        WriteOperationView.Write(ref writer, kind, key, value, ttlMs, condition);
        writer.Complete();
    }

    public static void Encode(
        IBufferWriter<byte> output, WriteMode mode, ReadOnlySpan<WriteOperation> operations, bool perPartition = false,
        ReadOnlySpan<byte> requestId = default)
    {
        var writer = new WireWriter(output);
        Begin(ref writer, mode, perPartition, operations.Length, requestId);
        foreach (ref readonly var operation in operations) Append(ref writer, operation);
        writer.Complete();
    }

    /// <summary>
    /// Writes everything in front of the operations of an atomic write. Then each operation follows, with the same bytes as in another request
    /// (<see cref="WriteOperationView.Encoded"/>).
    /// </summary>
    public static void EncodeHead(IBufferWriter<byte> output, WriteMode mode, int count, ReadOnlySpan<byte> requestId = default)
    {
        var writer = new WireWriter(output);
        Begin(ref writer, mode, perPartition: false, count, requestId);
        writer.Complete();
    }

    internal static void Append(ref WireWriter writer, in WriteOperation operation) => WriteOperationView.Write(
        ref writer, operation.Kind, operation.Key.Span, operation.Value.Span, Math.Max(operation.TtlMs, operation.ExpiresAtMs), operation.Condition,
        isPointInTime: operation.ExpiresAtMs > 0, operation.Lease, operation.ReturnsPrevious, operation.KeepsTtl);

    private static void Begin(ref WireWriter writer, WriteMode mode, bool perPartition, int count, ReadOnlySpan<byte> requestId)
    {
        writer.UInt8((byte)(mode == default ? WriteMode.Strong : mode));
        writer.Bool(perPartition);
        writer.Count(count);
        writer.Bytes8(requestId);
    }
}
