using System.Buffers;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Listeners;

/// <summary>One port serves who speaks TLS and who does not. The first bytes tell which.</summary>
internal static class TlsDetection
{
    /// <summary>A record with a handshake begins with 16 03, and then 01 or 03. As the length of a frame, that would be more than a Hello may have.</summary>
    private const int Bytes = 3;

    /// <summary>Waits for the first bytes, and takes none of them.</summary>
    public static async Task<bool> IsNextAsync(FrameConnection connection)
    {
        var isTls = false;
        await connection.ReceiveAsync(async () =>
        {
            while (true)
            {
                var read = await connection.Input.ReadAsync();
                var isEnough = read.Buffer.Length >= Bytes || read.IsCompleted || read.IsCanceled;
                isTls = read.Buffer.Length >= Bytes && IsBegin(read.Buffer);
                connection.Input.AdvanceTo(read.Buffer.Start, isEnough ? read.Buffer.Start : read.Buffer.End);
                if (isEnough) return;
            }
        });
        return isTls;
    }

    private static bool IsBegin(ReadOnlySequence<byte> received)
    {
        Span<byte> first = stackalloc byte[Bytes];
        received.Slice(0, Bytes).CopyTo(first);
        return first is [0x16, 0x03, not 0];
    }
}
