using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// The reply to a get: one answer for each key, in their order.
/// <code>
/// list of answers, each: u16 error (0 none),
///       u8 flags (1 found, 2 detached, 4 a staleness bound is known, 8 from the primary, 16 expires, 32 the error is retryable),
///       u8 achieved consistency, u16 served by, u16 partition, revision, u64 expires at ms, u64 staleness ms,
///       u32 n + n bytes value (with an error: its message in UTF-8), u64 lease, u32 size of an omitted value
/// </code>
/// The last two fields are left out as far as they are 0.
/// When the values together pass <see cref="Limits.ReplyBytes"/>, the keys that no longer fit are answered <c>too_large</c>. Those for which the
/// node has no memory now are answered <c>overloaded</c>.
/// </summary>
internal static class GetReply
{
    /// <summary>The size of an answer without its value.</summary>
    private const int FixedSize = 2 + 1 + 1 + 2 + 2 + WireRevision.Size + 8 + 8 + 4;

    /// <summary>
    /// Starts a reply with <paramref name="count"/> answers. <see cref="Append"/> adds each of them. Then call <see cref="WireWriter.Complete"/>.
    /// </summary>
    public static WireWriter Begin(IBufferWriter<byte> output, int count)
    {
        var writer = new WireWriter(output);
        writer.Count(count);
        return writer;
    }

    /// <summary>Adds one answer. Its value is <paramref name="value"/>, and <see cref="ReadResult.Value"/> is ignored.</summary>
    public static void Append(ref WireWriter writer, in ReadResult result, ReadOnlySpan<byte> value)
    {
        var tailBytes = result.OmittedBytes != 0 ? sizeof(ulong) + sizeof(uint) : result.Lease != 0 ? sizeof(ulong) : 0;
        writer.UInt32((uint)(FixedSize + value.Length + tailBytes));
        writer.UInt16((ushort)result.Error);
        writer.UInt8(FlagsOf(result));
        writer.UInt8((byte)result.Achieved);
        writer.UInt16(result.ServedBy);
        writer.UInt16(result.Partition);
        result.Revision.Write(ref writer);
        writer.UInt64(result.ExpiresAtMs ?? 0);
        writer.UInt64(result.StalenessMs ?? 0);
        writer.Bytes32(value);
        if (tailBytes == 0) return;
        writer.UInt64(result.Lease);
        if (result.OmittedBytes != 0) writer.UInt32(result.OmittedBytes);
    }

    public static void Encode(IBufferWriter<byte> output, ReadOnlySpan<ReadResult> results)
    {
        // A buffer that grows with each value copies the others every time.
        long bytes = 0;
        foreach (ref readonly var result in results) bytes += sizeof(uint) + FixedSize + result.Value.Length;
        _ = output.GetSpan((int)Math.Min(bytes, Limits.FrameBytes));
        var writer = Begin(output, results.Length);
        foreach (ref readonly var result in results) Append(ref writer, result, result.Value.Span);
        writer.Complete();
    }

    /// <summary>Reads a reply to one key. Only the value is allocated.</summary>
    /// <exception cref="WireException">
    /// The reply is malformed, does not have exactly one answer, or has an error, which a reply to one key never has.
    /// </exception>
    public static ReadResult DecodeSingle(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        var count = reader.ReadCount(sizeof(uint));
        if (count != 1) throw new WireException(WireError.Malformed, $"{count} answers where one was due");
        var element = reader.ReadElement();
        var answer = ReadAnswer(ref element);
        return answer.Error == KvError.None ? answer : throw new WireException(WireError.Malformed, "an error within the reply to one key");
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static ReadResult[] Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return reader.ReadList(ReadAnswer, Limits.GetKeys);
    }

    private static byte FlagsOf(in ReadResult result) => (byte)(
        (result.Found ? 1 : 0) | (result.Detached ? 2 : 0) | (result.StalenessMs is null ? 0 : 4) | (result.FromPrimary ? 8 : 0)
        | (result.ExpiresAtMs is null ? 0 : 16) | (result.Retryable ? 32 : 0));

    private static ReadResult ReadAnswer(ref WireReader reader)
    {
        var error = (KvError)reader.ReadUInt16();
        var flags = reader.ReadUInt8();
        var achieved = (ReadConsistency)reader.ReadUInt8();
        var servedBy = reader.ReadUInt16();
        var partition = reader.ReadUInt16();
        var revision = WireRevision.Read(ref reader);
        var expiresAtMs = reader.ReadUInt64();
        var stalenessMs = reader.ReadUInt64();
        return new ReadResult
        {
            Error = error,
            Found = (flags & 1) != 0,
            Detached = (flags & 2) != 0,
            StalenessMs = (flags & 4) != 0 ? stalenessMs : null,
            FromPrimary = (flags & 8) != 0,
            Retryable = (flags & 32) != 0,
            ExpiresAtMs = (flags & 16) != 0 ? expiresAtMs : null,
            Achieved = achieved,
            ServedBy = servedBy,
            Partition = partition,
            Revision = revision,
            Value = reader.ReadBytes32().ToArray(),
            Lease = reader.ReadUInt64(),
            OmittedBytes = reader.ReadUInt32(),
        };
    }
}
