using System.Buffers;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>A request as a value that can be encoded for one attempt after the other. Implemented by structs, so that nothing is boxed.</summary>
internal interface IRequestBody
{
    FrameType Type { get; }

    /// <summary>The approximate size in bytes.</summary>
    int Size { get; }

    /// <summary>Whether the request may be retried when its reply is lost: it has no effect, or an idempotency id.</summary>
    bool IsRepeatable { get; }

    void Encode(IBufferWriter<byte> output);
}

/// <summary>A write with one operation.</summary>
internal readonly struct SingleWrite(WriteOperation operation, WriteMode mode, IdempotencyId requestId) : IRequestBody
{
    public FrameType Type => FrameType.Write;

    public int Size => operation.Key.Length + operation.Value.Length;

    public bool IsRepeatable => !requestId.IsNone;

    public void Encode(IBufferWriter<byte> output) => WriteRequest.Encode(output, mode, [operation], perPartition: false, requestId.Encoded.Span);
}

/// <summary>A batch of operations.</summary>
internal readonly struct BatchWrite(
    ReadOnlyMemory<WriteOperation> operations, WriteMode mode, bool perPartition, IdempotencyId requestId, int size) : IRequestBody
{
    public FrameType Type => FrameType.Write;

    public int Size => size;

    // A node may refuse a part that another node has applied. Its refusal would then count as the outcome.
    public bool IsRepeatable => !requestId.IsNone && !perPartition;

    public void Encode(IBufferWriter<byte> output) =>
        WriteRequest.Encode(output, mode, operations.Span, perPartition, requestId.Encoded.Span);
}

/// <summary>An atomic batch that is encoded already.</summary>
internal readonly struct EncodedWrite(WriteBatch batch, WriteMode mode, IdempotencyId requestId) : IRequestBody
{
    public FrameType Type => FrameType.Write;

    public int Size => batch.Bytes;

    public bool IsRepeatable => !requestId.IsNone;

    public void Encode(IBufferWriter<byte> output) => batch.Encode(output, mode, requestId);
}

/// <summary>A get of one key.</summary>
internal readonly struct SingleGet(ReadOnlyMemory<byte> key, ReadConsistency consistency, WireRevision atLeast, bool sizesOnly = false) : IRequestBody
{
    public FrameType Type => FrameType.Get;

    public int Size => key.Length;

    public bool IsRepeatable => true;

    public void Encode(IBufferWriter<byte> output) => GetRequest.Encode(output, consistency, key.Span, atLeast, sizesOnly);
}

/// <summary>A get of several keys.</summary>
internal readonly struct MultiGet(GetKey[] keys, ReadConsistency consistency) : IRequestBody
{
    public FrameType Type => FrameType.Get;

    public int Size => keys.Sum(key => key.Key.Length);

    public bool IsRepeatable => true;

    public void Encode(IBufferWriter<byte> output) => GetRequest.Encode(output, consistency, keys);
}

/// <summary>Any request that is not on the hot path.</summary>
internal readonly struct OtherRequest(FrameType type, Action<IBufferWriter<byte>>? encode = null, bool isRepeatable = false) : IRequestBody
{
    public FrameType Type => type;

    public int Size => 0;

    public bool IsRepeatable => isRepeatable;

    public void Encode(IBufferWriter<byte> output) => encode?.Invoke(output);
}
