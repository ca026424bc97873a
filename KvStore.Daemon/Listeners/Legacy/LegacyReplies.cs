using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners.Legacy;

/// <summary>
/// Translates today's replies to the layouts of commit f1293fbd. Its lists have no length in front of each element, so an element must end exactly where that
/// release expects. Its clients ignore unknown flags, and bytes behind the last field of a message.
/// </summary>
internal static class LegacyReplies
{
    /// <summary>Returns the body in the old layout: either <paramref name="body"/> itself, or the contents of <paramref name="buffer"/>.</summary>
    /// <param name="hintEpoch">A field of the old TopologyReply that today's lacks.</param>
    /// <exception cref="WireException">The body is malformed.</exception>
    public static ReadOnlySpan<byte> Encode(FrameType type, ReadOnlySpan<byte> body, FrameBuffer buffer, ulong hintEpoch)
    {
        if (type is FrameType.HelloAck or FrameType.Ping or FrameType.Pong) return body;

        // A buffer that grew with each value would copy the earlier ones every time.
        _ = buffer.GetSpan(body.Length);
        var reader = WireReader.OpenAtEnd(body);
        var writer = new WireWriter(buffer);
        switch (type)
        {
            case FrameType.Error: Error(ref reader, ref writer); break;
            case FrameType.WriteReply: Write(ref reader, ref writer); break;
            case FrameType.GetReply: CopyList(ref reader, ref writer, GetResult); break;
            case FrameType.ScanReply: Scan(ref reader, ref writer); break;
            case FrameType.TopologyReply: Topology(ref reader, ref writer, hintEpoch); break;
            case FrameType.StatusReply: Status(StatusReply.Decode(body), ref writer); break;
            case FrameType.ExplainReply: Explain(ref reader, ref writer); break;
            default: throw new WireException(WireError.Malformed, $"a frame of type {(byte)type} has no old layout");
        }

        writer.Complete();
        return buffer.Written;
    }

    private static void Error(ref WireReader reader, ref WireWriter writer)
    {
        CopyCode(ref reader, ref writer);
        writer.UInt8(reader.ReadUInt8()); // outcome
        writer.UInt8((byte)(reader.ReadUInt8() & 0b111)); // flags, without the one for the operation
        writer.Bytes(reader.ReadBytes(2 + 2)); // partition, leader
        _ = reader.ReadUInt16(); // operation
        CopyFields(ref reader, ref writer, WireRevision.Size, strings: 2);
        CopyList(ref reader, ref writer, static (ref WireReader missing, ref WireWriter to) => CopyFields(ref missing, ref to, 2, strings: 1));
    }

    private static void Write(ref WireReader reader, ref WireWriter writer)
    {
        writer.UInt8(reader.ReadUInt8()); // mode
        CopyList(ref reader, ref writer, WriteResult);
    }

    private static void WriteResult(ref WireReader reader, ref WireWriter writer)
    {
        CopyCode(ref reader, ref writer);
        writer.Bytes(reader.ReadBytes(1 + 1 + 1 + 2 + 2 + WireRevision.Size)); // outcome, mode, flags, partition, primary, revision
        var nodes = reader.ReadUInt8();
        writer.UInt8(nodes);
        CopyFields(ref reader, ref writer, nodes * sizeof(ushort), strings: 1);
    }

    private static void GetResult(ref WireReader reader, ref WireWriter writer)
    {
        CopyCode(ref reader, ref writer);
        writer.Bytes(reader.ReadBytes(1 + 1 + 2 + 2 + WireRevision.Size + 8 + 8)); // flags, consistency, node, partition, revision, expiry, staleness
        writer.Bytes32(reader.ReadBytes32());
    }

    private static void Scan(ref WireReader reader, ref WireWriter writer)
    {
        for (var record = reader.ReadElement(); record.Remaining > 0; record = reader.ReadElement())
        {
            var (keyBytes, valueBytes) = (record.ReadUInt16(), record.ReadUInt32());
            writer.UInt16(keyBytes);
            writer.UInt32(valueBytes);
            writer.Bytes(record.ReadBytes((int)Math.Min(WireRevision.Size + 8L + keyBytes + valueBytes, int.MaxValue))); // revision, expiry, key, value
        }

        writer.UInt16(0);
        CopyFields(ref reader, ref writer, 1 + 1 + 8, strings: 1); // flags, consistency, staleness, cursor
        CopyList(ref reader, ref writer, static (ref WireReader served, ref WireWriter to) => to.Bytes(served.ReadBytes(2 + 2)));
    }

    private static void Topology(ref WireReader reader, ref WireWriter writer, ulong hintEpoch)
    {
        writer.Bytes(reader.ReadBytes(16 + 8)); // cluster id, version
        var partitions = reader.ReadUInt32();
        writer.UInt32(partitions);
        writer.UInt64(hintEpoch);

        // A vacant member has the number that meant "joining" then, which is the nearest old state.
        CopyList(ref reader, ref writer, static (ref WireReader member, ref WireWriter to) => CopyFields(ref member, ref to, 2 + 1 + 1 + 4, strings: 3));
        writer.Bytes(reader.ReadBytes((int)Math.Min(partitions * (Limits.Replicas + 1L) * sizeof(ushort), int.MaxValue))); // replicas, primaries
    }

    private static void Status(StatusReply status, ref WireWriter writer)
    {
        writer.UInt16(status.Node);

        // The later states are those of a quarantined node. The old client counts a starting node as down, too.
        writer.UInt8((byte)(status.State > NodeState.Draining ? NodeState.Starting : status.State));
        writer.UInt128(status.ClusterId);
        writer.UInt64(status.TopologyVersion);
        writer.UInt64(status.Incarnation);
        writer.UInt64(status.BootId);
        writer.UInt64(status.UptimeMs);
        writer.UInt32(status.PartitionCount);
        writer.UInt32(status.Replicas);
        writer.UInt64(status.Records);
        writer.UInt64(status.DataBytes);
        writer.UInt64(status.WalBytes);
        writer.UInt32(status.LagMs);
        writer.UInt32(status.FsyncP95Us);
        writer.Int32(status.SkewMs);
        writer.UInt64(status.AtRiskWrites);
        writer.UInt64(status.DetachedWrites);
        writer.String(status.Name);
        writer.String(status.Address);
        writer.String(status.Zone);
        writer.String(status.BuildVersion);
        writer.Numbers(status.Leads);
    }

    private static void Explain(ref WireReader reader, ref WireWriter writer)
    {
        const int replicaBytes = 2 + 1 + 1 + (4 * 8) + WireRevision.Size + 8 + 8 + 4;
        writer.Bytes(reader.ReadBytes(8 + 2 + 4 + 8 + 2)); // hash, partition, number of partitions, ring position, primary
        CopyList(ref reader, ref writer, static (ref WireReader replica, ref WireWriter to) => CopyFields(ref replica, ref to, replicaBytes, strings: 3));
        for (var verdict = 0; verdict < 3; verdict++) CopyFields(ref reader, ref writer, 1, strings: 1);
    }

    /// <summary>The old client would report a later code as a defect, and would not try another node.</summary>
    private static void CopyCode(ref WireReader reader, ref WireWriter writer)
    {
        var code = (KvError)reader.ReadUInt16();
        writer.UInt16((ushort)(code <= KvError.AlreadyInitialized ? code : code.IsRetryable() ? KvError.Unavailable : KvError.Internal));
    }

    /// <summary>Copies fields of a fixed size, and the strings that follow them.</summary>
    private static void CopyFields(ref WireReader reader, ref WireWriter writer, int bytes, int strings)
    {
        writer.Bytes(reader.ReadBytes(bytes));
        for (var i = 0; i < strings; i++) writer.Bytes16(reader.ReadBytes16());
    }

    private static void CopyList(ref WireReader reader, ref WireWriter writer, ElementCopy copy)
    {
        var count = reader.ReadCount(sizeof(uint));
        writer.Count(count);
        for (var i = 0; i < count; i++)
        {
            var element = reader.ReadElement();
            copy(ref element, ref writer);
        }
    }

    private delegate void ElementCopy(ref WireReader element, ref WireWriter writer);
}
