using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners.Legacy;

/// <summary>Translates the requests of commit f1293fbd to today's layouts. The host checks the result like any other request.</summary>
internal static class LegacyRequests
{
    private const int OperationHeadBytes = 16;

    /// <summary>Today's Hello only has more fields at its end. The result has no incarnation, so the caller never counts as a node.</summary>
    /// <exception cref="WireException">The body is malformed, or comes from a peer.</exception>
    public static Hello DecodeHello(ReadOnlySpan<byte> body) => Hello.Decode(body) is { Role: ConnectionRole.Client } hello
        ? hello with { Incarnation = 0, BootId = 0 }
        : throw new WireException(WireError.Malformed, "a node of data format 0 cannot be a peer of this node: see 'kvd storage convert'");

    /// <summary>Returns the body in today's layout: either <paramref name="body"/> itself, or the contents of <paramref name="buffer"/>.</summary>
    /// <exception cref="WireException">The request is malformed, or has no translation.</exception>
    public static ReadOnlySpan<byte> Decode(FrameType type, ReadOnlySpan<byte> body, FrameBuffer buffer)
    {
        if (type is FrameType.Get or FrameType.Scan or FrameType.Topology or FrameType.Status or FrameType.Explain) return body;
        if (type != FrameType.Write)
            throw new WireException(WireError.Malformed, $"this client is too old for a request of type {(byte)type}: use the kvctl of the node's release");

        // The translation has about the same size. A buffer that grew with each value would copy the earlier ones every time.
        _ = buffer.GetSpan(body.Length);
        var reader = new WireReader(body);
        var writer = new WireWriter(buffer);
        writer.Bytes(reader.ReadBytes(2)); // These are the mode and the flags.
        var count = reader.ReadCount(OperationHeadBytes);
        writer.Count(count);

        // That release had the field and refused it, too. Today's ids begin with an expiry time, which these bytes do not have.
        if (!reader.ReadBytes8().IsEmpty)
            throw new WireException(WireError.Malformed, "this client is too old for idempotency ids: send the write without one");
        writer.Bytes8([]);
        for (var i = 0; i < count; i++) TranslateOperation(ref reader, ref writer);
        writer.Complete();
        return buffer.Written;
    }

    /// <summary>
    /// <code>
    /// then:  u8 kind, u8 condition, u16 key length, u32 value length, u64 time to live (0 = none), operand of the condition, key, value
    /// today: u8 kind, u8 condition, u8 flags, u8 n, u16 key length, u32 value length, n bytes ([time to live], operand of the condition), key, value
    /// </code>
    /// </summary>
    private static void TranslateOperation(ref WireReader reader, ref WireWriter writer)
    {
        var (kind, condition) = ((WriteKind)reader.ReadUInt8(), (ConditionKind)reader.ReadUInt8());
        var (keyBytes, valueBytes, ttlMs) = (reader.ReadUInt16(), reader.ReadUInt32(), reader.ReadUInt64());
        if (kind is not (WriteKind.Put or WriteKind.Delete)) throw new WireException(WireError.Malformed, $"{(byte)kind} is not a kind of write");
        var conditionBytes = condition switch
        {
            ConditionKind.None or ConditionKind.IfAbsent => 0,
            ConditionKind.IfVersion => 2 * sizeof(ulong),
            ConditionKind.IfRevision => WireRevision.Size,
            _ => throw new WireException(WireError.Malformed, $"{(byte)condition} is not a condition"),
        };
        writer.UInt8((byte)kind);
        writer.UInt8((byte)condition);
        writer.UInt8((byte)(ttlMs > 0 ? OperationFlags.Expiry : OperationFlags.None));
        writer.UInt8((byte)((ttlMs > 0 ? sizeof(ulong) : 0) + conditionBytes));
        writer.UInt16(keyBytes);
        writer.UInt32(valueBytes);
        if (ttlMs > 0) writer.UInt64(ttlMs);
        writer.Bytes(reader.ReadBytes((int)Math.Min((long)conditionBytes + keyBytes + valueBytes, int.MaxValue)));
    }
}
