using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// An atomic batch that encodes each operation as it is added, so that callers that write millions of records keep no object for each. It is not thread-safe.
/// </summary>
internal sealed class WriteBatch : IDisposable
{
    private readonly FrameBuffer _operations = new();

    public int Count { get; private set; }

    /// <summary>The size of the encoded operations.</summary>
    public int Bytes => _operations.Length;

    /// <summary>Adds a copy of an operation.</summary>
    public void Add(in WriteOperation operation)
    {
        var writer = new WireWriter(_operations);
        WriteRequest.Append(ref writer, operation);
        writer.Complete();
        Count++;
    }

    /// <inheritdoc cref="Add(in WriteOperation)"/>
    internal void Add(in WriteOperationView operation)
    {
        _operations.Write(operation.Encoded);
        Count++;
    }

    /// <summary>For <c>foreach</c>. The operations are valid until the batch changes.</summary>
    public WriteOperations GetEnumerator() => new(Count, _operations.Written);

    public void Dispose() => _operations.Dispose();

    /// <summary>Writes the body of the request.</summary>
    internal void Encode(IBufferWriter<byte> output, WriteMode mode, IdempotencyId requestId = default)
    {
        WriteRequest.EncodeHead(output, mode, Count, requestId.Encoded.Span);
        output.Write(_operations.Written);
    }
}
