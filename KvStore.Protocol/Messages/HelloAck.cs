using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// The answer to a Hello that was accepted, request id 0.
/// <code>
/// u8 version, u16 node (0 = not yet a member), u128 cluster id (0 = not yet initialised), u64 incarnation, u64 boot id,
/// u64 topology version, u64 features, u32 key limit, u32 value limit, u32 frame limit, u16 pending requests,
/// string build version, u16 n + n bytes auth nonce, u16 n + n bytes auth proof, u64 recovered LSN, u64 time, u8 feature level
/// </code>
/// </summary>
internal sealed record HelloAck
{
    /// <summary>The version that both sides speak from now on.</summary>
    public byte Version { get; init; } = ProtocolVersion.Max;

    public ushort Node { get; init; }

    public UInt128 ClusterId { get; init; }

    public ulong Incarnation { get; init; }

    public ulong BootId { get; init; }

    public ulong TopologyVersion { get; init; }

    public Features Features { get; init; } = Features.AcceptsLz4;

    public uint KeyBytes { get; init; } = Limits.KeyBytes;

    public uint ValueBytes { get; init; } = Limits.ValueBytes;

    public uint FrameBytes { get; init; } = Limits.FrameBytes;

    /// <summary>How many requests the server accepts before it stops reading. At least 1.</summary>
    public ushort PendingRequests { get; init; } = Limits.PendingRequests;

    /// <summary>The server's build, at most 255 bytes.</summary>
    public string BuildVersion { get; init; } = "";

    /// <summary>To a node: random bytes for its proof. To a client on the local socket of a secured cluster: the cluster's key. Otherwise empty.</summary>
    public ReadOnlyMemory<byte> AuthNonce { get; init; }

    /// <summary>To a node: the proof that this one knows the cluster's secret. To that client: its secret for the other nodes. Otherwise empty.</summary>
    public ReadOnlyMemory<byte> AuthProof { get; init; }

    /// <summary>As in <see cref="Hello.RecoveredLsn"/>; 0 where a client asked.</summary>
    public ulong RecoveredLsn { get; init; }

    /// <summary>The cluster's time, in milliseconds since the Unix epoch. 0 = not known. Clients make idempotency ids from it.</summary>
    public ulong TimeMs { get; init; }

    /// <summary>The highest <see cref="Messages.FeatureLevel"/> that the server's program has.</summary>
    public byte FeatureLevel { get; init; } = Messages.FeatureLevel.Newest.Number;

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt8(Version);
        writer.UInt16(Node);
        writer.UInt128(ClusterId);
        writer.UInt64(Incarnation);
        writer.UInt64(BootId);
        writer.UInt64(TopologyVersion);
        writer.UInt64((ulong)Features);
        writer.UInt32(KeyBytes);
        writer.UInt32(ValueBytes);
        writer.UInt32(FrameBytes);
        writer.UInt16(PendingRequests);
        writer.String(BuildVersion);
        writer.Bytes16(AuthNonce.Span);
        writer.Bytes16(AuthProof.Span);
        writer.UInt64(RecoveredLsn);
        writer.UInt64(TimeMs);
        writer.UInt8(FeatureLevel);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static HelloAck Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new HelloAck
        {
            Version = reader.ReadUInt8(),
            Node = reader.ReadUInt16(),
            ClusterId = reader.ReadUInt128(),
            Incarnation = reader.ReadUInt64(),
            BootId = reader.ReadUInt64(),
            TopologyVersion = reader.ReadUInt64(),
            Features = (Features)reader.ReadUInt64(),
            KeyBytes = reader.ReadUInt32(),
            ValueBytes = reader.ReadUInt32(),
            FrameBytes = reader.ReadUInt32(),
            PendingRequests = reader.ReadUInt16() is > 0 and var pending
                ? pending
                : throw new WireException(WireError.Malformed, "no request may be pending"),
            BuildVersion = reader.ReadString(),
            AuthNonce = reader.ReadBytes16().ToArray(),
            AuthProof = reader.ReadBytes16().ToArray(),
            RecoveredLsn = reader.ReadUInt64(),
            TimeMs = reader.ReadUInt64(),
            FeatureLevel = reader.ReadUInt8(),
        };
    }
}
