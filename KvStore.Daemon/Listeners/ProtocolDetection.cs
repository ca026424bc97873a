using System.Buffers;
using KvStore.Protocol.Links;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners;

/// <summary>What a caller speaks on the data port.</summary>
internal enum PortProtocol
{
    Native,
    Tls,

    /// <summary>The client protocol of commit f1293fbd.</summary>
    Legacy,
}

/// <summary>Tells the protocols of the data port apart by the first bytes of a connection.</summary>
internal static class ProtocolDetection
{
    /// <summary>Waits for enough bytes, and consumes none. Garbage counts as native, whose reader reports what is wrong with it.</summary>
    public static async Task<PortProtocol> DetectAsync(FrameConnection connection)
    {
        PortProtocol? protocol = null;
        await connection.ReceiveAsync(async () =>
        {
            while (protocol is null)
            {
                var read = await connection.Input.ReadAsync();
                protocol = Of(read.Buffer) ?? (read.IsCompleted || read.IsCanceled ? PortProtocol.Native : null);
                connection.Input.AdvanceTo(read.Buffer.Start, protocol is null ? read.Buffer.End : read.Buffer.Start);
            }
        });
        return protocol ?? PortProtocol.Native;
    }

    /// <summary>Null if more bytes are needed.</summary>
    internal static PortProtocol? Of(in ReadOnlySequence<byte> received)
    {
        // A TLS handshake record begins with 16 03, then 01 or 03. As the length of a frame, that would be more than a Hello may have.
        Span<byte> first = stackalloc byte[3];
        if (received.Length < first.Length) return null;
        received.Slice(0, first.Length).CopyTo(first);
        if (first is [0x16, 0x03, not 0]) return PortProtocol.Tls;
        if (received.Length < sizeof(uint)) return null;
        var length = FrameReader.LengthOf(received);
        if (length is > Limits.HandshakeFrameBytes or < Frame.HeaderSize - sizeof(uint)) return PortProtocol.Native;
        if (received.Length < sizeof(uint) + length) return null;

        // Both releases call their protocol version 1, so only the checksum of the Hello tells them apart.
        return LegacyChecksum.IsUsedBy(received.Slice(0, sizeof(uint) + length)) ? PortProtocol.Legacy : PortProtocol.Native;
    }
}
