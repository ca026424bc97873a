using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>The kind of caller that opens a connection.</summary>
internal enum ConnectionRole : byte
{
    Client = 1,
    Peer = 2,
}

/// <summary>
/// The first frame of a connection, request id 0.
/// <code>
/// "KVD1", u8 min version, u8 max version, u8 role, u8 lane, u16 node (0 = none), u128 cluster id (0 = any),
/// u64 incarnation, u64 boot id, u64 features, string name, u16 n + n bytes auth nonce, u16 n + n bytes auth proof, u64 recovered LSN, u8 feature level,
/// string user, u8 1 = manual changes, and only then string message, optional u16 node of the local socket
/// </code>
/// </summary>
internal sealed record Hello
{
    /// <summary>The <see cref="Name"/> of the one client that may use the data until a restore has finished.</summary>
    internal const string RestoreName = "kvctl snapshot restore";

    private static ReadOnlySpan<byte> Magic => "KVD1"u8;

    public byte MinVersion { get; init; } = ProtocolVersion.Min;

    public byte MaxVersion { get; init; } = ProtocolVersion.Max;

    public ConnectionRole Role { get; init; } = ConnectionRole.Client;

    /// <summary>Which of the three connections between two nodes it is; 0 for clients.</summary>
    public byte Lane { get; init; }

    /// <summary>The sender's node id; 0 for clients.</summary>
    public ushort Node { get; init; }

    /// <summary>The cluster that the sender expects. 0 for any.</summary>
    public UInt128 ClusterId { get; init; }

    /// <summary>Random number of the sender's data directory; 0 for clients.</summary>
    public ulong Incarnation { get; init; }

    /// <summary>The number of the sender's current start. 0 for clients.</summary>
    public ulong BootId { get; init; }

    public Features Features { get; init; } = Features.AcceptsLz4;

    /// <summary>The program and its version, for logs. At most 255 bytes.</summary>
    public string Name { get; init; } = "";

    /// <summary>Random bytes of a node, for the proof in the answer. Empty for clients.</summary>
    public ReadOnlyMemory<byte> AuthNonce { get; init; }

    /// <summary>The caller's secret for a secured cluster (<see cref="Links.Credentials.Secret"/>). Empty if it has none.</summary>
    public ReadOnlyMemory<byte> AuthProof { get; init; }

    /// <summary>The last LSN that the sender's present start found in its log; 0 for clients.</summary>
    public ulong RecoveredLsn { get; init; }

    /// <summary>The highest <see cref="Messages.FeatureLevel"/> that the sender's program has. 0 for clients.</summary>
    public byte FeatureLevel { get; init; }

    /// <summary>An operator's login user. A node believes it only from root at its local socket, or with the cluster's secret.</summary>
    internal string User { get; init; } = "";

    /// <summary>Whether a program or a person makes the connection's writes.</summary>
    internal WriteOrigin WriteOrigin { get; init; }

    /// <summary>The node at whose local socket an operator is, or 0. It needs the cluster's secret.</summary>
    internal ushort SocketNode { get; init; }

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.Bytes(Magic);
        writer.UInt8(MinVersion);
        writer.UInt8(MaxVersion);
        writer.UInt8((byte)Role);
        writer.UInt8(Lane);
        writer.UInt16(Node);
        writer.UInt128(ClusterId);
        writer.UInt64(Incarnation);
        writer.UInt64(BootId);
        writer.UInt64((ulong)Features);
        writer.String(Name);
        writer.Bytes16(AuthNonce.Span);
        writer.Bytes16(AuthProof.Span);
        writer.UInt64(RecoveredLsn);
        writer.UInt8(FeatureLevel);
        writer.String(User);
        WriteOrigin.Encode(ref writer);
        if (SocketNode != 0) writer.UInt16(SocketNode);
        writer.Complete();
    }

    /// <summary>Reads a Hello of any version. If this release speaks none of them, it does not look at the other fields.</summary>
    /// <exception cref="WireException">Not a Hello.</exception>
    public static Hello Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        if (!reader.ReadBytes(Magic.Length).SequenceEqual(Magic)) throw new WireException(WireError.Malformed, "not a Hello of this protocol");
        var (min, max) = (reader.ReadUInt8(), reader.ReadUInt8());
        if (min > ProtocolVersion.Max || max < ProtocolVersion.Min) return new Hello { MinVersion = min, MaxVersion = max };
        return new Hello
        {
            MinVersion = min,
            MaxVersion = max,
            Role = reader.ReadUInt8() switch
            {
                1 => ConnectionRole.Client,
                2 => ConnectionRole.Peer,
                var other => throw new WireException(WireError.Malformed, $"{other} is not a role"),
            },
            Lane = reader.ReadUInt8() is <= 3 and var lane ? lane : throw new WireException(WireError.Malformed, "no such lane"),
            Node = reader.ReadUInt16(),
            ClusterId = reader.ReadUInt128(),
            Incarnation = reader.ReadUInt64(),
            BootId = reader.ReadUInt64(),
            Features = (Features)reader.ReadUInt64(),
            Name = reader.ReadString(),
            AuthNonce = reader.ReadBytes16().ToArray(),
            AuthProof = reader.ReadBytes16().ToArray(),
            RecoveredLsn = reader.ReadUInt64(),
            FeatureLevel = reader.ReadUInt8(),
            User = reader.ReadString(),
            WriteOrigin = WriteOrigin.Decode(ref reader),
            SocketNode = reader.ReadUInt16(),
        };
    }
}
