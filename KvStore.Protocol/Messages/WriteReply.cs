using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// The reply to a write: one result for each operation, in their order.
/// <code>
/// u8 requested mode, list of results, each:
///       u16 error (0 none), u8 outcome, u8 achieved mode, u8 flags (1 detached, 2 existed, 4 the error is retryable, 8 failed here),
///       u16 partition, u16 primary, revision, u8 n + n x u16 acked by, string message (empty without error),
///       list of missing nodes as in an Error, u8 flags (1 sum, 2 previous), i64 sum, u32 n + n bytes previous; or an earlier end
/// </code>
/// </summary>
internal static class WriteReply
{
    /// <summary>The size of a result without its nodes and its message.</summary>
    private const int FixedSize = 2 + 1 + 1 + 1 + 2 + 2 + WireRevision.Size + 1 + 2;

    /// <param name="output">Gets the reply.</param>
    /// <param name="result">The result that all operations share.</param>
    /// <param name="operations">The number of operations. More than one is an atomic batch.</param>
    public static void Encode(IBufferWriter<byte> output, in WriteResult result, int operations = 1)
    {
        var writer = new WireWriter(output);
        writer.UInt8((byte)result.Requested);
        writer.Count(operations);
        for (var i = 0; i < operations; i++) Append(ref writer, result);
        writer.Complete();
    }

    public static void Encode(IBufferWriter<byte> output, WriteMode requested, ReadOnlySpan<WriteResult> results)
    {
        var writer = new WireWriter(output);
        writer.UInt8((byte)requested);
        writer.Count(results.Length);
        foreach (ref readonly var result in results) Append(ref writer, result);
        writer.Complete();
    }

    /// <summary>Reads a reply to one operation without allocating.</summary>
    /// <exception cref="WireException">
    /// The reply is malformed, does not have exactly one result, or has an error, which a reply to one operation never has.
    /// </exception>
    public static WriteResult DecodeSingle(ReadOnlySpan<byte> body) => DecodeFirst(body, most: 1);

    /// <summary>Reads a reply to an atomic batch without allocating: all its operations have the same result.</summary>
    /// <exception cref="WireException">The reply is malformed, or has an error, which a reply to an atomic batch never has.</exception>
    public static WriteResult DecodeAtomic(ReadOnlySpan<byte> body) => DecodeFirst(body, Limits.BatchOperations);

    /// <summary>The index of the first result's revision. 0 if there is none.</summary>
    public static ulong FirstIndex(ReadOnlySpan<byte> body)
    {
        const int at = 1 + sizeof(ushort) + sizeof(uint) + 2 + 1 + 1 + 1 + 2 + 2 + sizeof(ulong);
        return body.Length < at + sizeof(ulong) ? 0 : BinaryPrimitives.ReadUInt64LittleEndian(body[at..]);
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static WriteResult[] Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        var requested = reader.ReadWriteMode();
        var results = reader.ReadList(ReadResult, Limits.BatchOperations);
        for (var i = 0; i < results.Length; i++) results[i] = results[i] with { Requested = requested };
        return results;
    }

    private static WriteResult DecodeFirst(ReadOnlySpan<byte> body, int most)
    {
        var reader = WireReader.OpenAtEnd(body);
        var requested = reader.ReadWriteMode();
        var count = reader.ReadCount(sizeof(uint));
        if (count == 0 || count > most)
            throw new WireException(WireError.Malformed, $"{count} results where {(most == 1 ? "one was" : $"1 to {most} were")} due");
        var element = reader.ReadElement();
        var result = ReadResult(ref element) with { Requested = requested };
        return result.Error == KvError.None ? result : throw new WireException(WireError.Malformed, "an error within a reply that has one outcome");
    }

    private static void Append(ref WireWriter writer, in WriteResult result)
    {
        var message = result.Message ?? "";
        var tail = TailOf(result);
        writer.UInt32((uint)(FixedSize + (result.AckedBy.Count * sizeof(ushort)) + Encoding.UTF8.GetByteCount(message) + tail.Length));
        writer.UInt16((ushort)result.Error);
        writer.UInt8((byte)result.Outcome);
        writer.UInt8((byte)result.Achieved);
        writer.UInt8((byte)((result.Detached ? 1 : 0) | (result.Existed ? 2 : 0) | (result.Retryable ? 4 : 0) | (result.FailedHere ? 8 : 0)));
        writer.UInt16(result.Partition);
        writer.UInt16(result.Primary);
        result.Revision.Write(ref writer);
        result.AckedBy.Write(ref writer);
        writer.String(message);
        writer.Bytes(tail);
    }

    /// <summary>Encodes the fields behind the message. Most results have none of them, and end there.</summary>
    private static ReadOnlySpan<byte> TailOf(scoped in WriteResult result)
    {
        var values = (result.Sum is null ? 0 : 1) | (result.Previous is null ? 0 : 2);
        if (values == 0 && result.Missing is not { Count: > 0 }) return [];
        var output = new ArrayBufferWriter<byte>();
        var writer = new WireWriter(output);
        MissingNode.WriteList(ref writer, result.Missing ?? []);
        if (values != 0)
        {
            writer.UInt8((byte)values);
            writer.UInt64((ulong)result.Sum.GetValueOrDefault());
            writer.Bytes32(result.Previous.GetValueOrDefault().Span);
        }

        writer.Complete();
        return output.WrittenSpan;
    }

    private static WriteResult ReadResult(ref WireReader reader)
    {
        var error = (KvError)reader.ReadUInt16();
        var outcome = reader.ReadOutcome();
        var achieved = (WriteMode)reader.ReadUInt8();
        var flags = reader.ReadUInt8();
        var result = new WriteResult
        {
            Error = error,
            Outcome = outcome,
            Achieved = achieved,
            Detached = (flags & 1) != 0,
            Existed = (flags & 2) != 0,
            Retryable = (flags & 4) != 0,
            FailedHere = (flags & 8) != 0,
            Partition = reader.ReadUInt16(),
            Primary = reader.ReadUInt16(),
            Revision = WireRevision.Read(ref reader),
            AckedBy = NodeList.Read(ref reader),
            Message = reader.ReadString(),
        };
        if (reader.Remaining == 0) return result;
        if (MissingNode.ReadList(ref reader) is { Length: > 0 } missing) result = result with { Missing = missing };
        var (values, sum) = (reader.ReadUInt8(), (long)reader.ReadUInt64());
        if ((values & 1) != 0) result = result with { Sum = sum };
        return (values & 2) == 0 ? result : result with { Previous = reader.ReadBytes32().ToArray() };
    }
}
