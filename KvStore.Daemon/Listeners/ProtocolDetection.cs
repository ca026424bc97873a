using System.Buffers;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Listeners;

/// <summary>Tells TLS from plain frames by the first bytes of a connection to the data port.</summary>
internal static class ProtocolDetection
{
    /// <summary>Waits for enough bytes, and consumes none. Garbage counts as a frame, and is refused.</summary>
    public static async Task<bool> IsTlsAsync(FrameConnection connection)
    {
        var isTls = false;
        await connection.ReceiveAsync(async () =>
        {
            var read = await connection.Input.ReadAtLeastAsync(3);

            // A TLS handshake record begins with 16 03, then 01 or 03. A Hello with such a length would be too large.
            isTls = read.Buffer.Length >= 3 && read.Buffer.Slice(0, 3).ToArray() is [0x16, 0x03, not 0];
            connection.Input.AdvanceTo(read.Buffer.Start);
        });
        return isTls;
    }
}
