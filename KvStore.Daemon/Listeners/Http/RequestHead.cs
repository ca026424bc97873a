using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.InteropServices;
using System.Text;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>Corrects the first request of a connection, where Kestrel would refuse it.</summary>
internal static class RequestHead
{
    /// <summary>Waits for the head of the first request, and corrects it in place. It consumes nothing.</summary>
    public static async Task CorrectAsync(PipeReader input, int maxHeadBytes)
    {
        while (true)
        {
            var read = await input.ReadAsync();
            var head = read.Buffer.Slice(0, Math.Min(read.Buffer.Length, maxHeadBytes)).ToArray();
            var isDone = TryAllowMissingLength(head) || head.Length == maxHeadBytes
                || read.IsCompleted || read.IsCanceled;
            if (isDone) Overwrite(read.Buffer, head);
            input.AdvanceTo(read.Buffer.Start, isDone ? read.Buffer.Start : read.Buffer.End);
            if (isDone) return;
        }
    }

    /// <summary>
    /// nginx forwards a PUT or POST without a body as HTTP/1.0 without a length, which Kestrel accepts only in
    /// HTTP/1.1. The two mean the same if the request names its host, and closes its connection.
    /// </summary>
    public static bool TryAllowMissingLength(Span<byte> received)
    {
        var lineBytes = received.IndexOf((byte)'\n') + 1;
        if (lineBytes == 0) return false;
        if (received[0] != 'P' || !received[..lineBytes].EndsWith(" HTTP/1.0\r\n"u8)) return true;
        var end = received.IndexOf("\r\n\r\n"u8);
        if (end < 0) return received.IndexOf("\n\n"u8) >= 0;
        var head = Encoding.Latin1.GetString(received[..end]);
        var hasBody = received.Length > end + "\r\n\r\n".Length || Has("content-length:") || Has("transfer-encoding:");
        if (!hasBody && Has("host:") && Has("connection: close")) received[lineBytes - "0\r\n".Length] = (byte)'1';
        return true;

        bool Has(string field) => head.Contains($"\n{field}", StringComparison.OrdinalIgnoreCase);
    }

    private static void Overwrite(ReadOnlySequence<byte> buffer, ReadOnlySpan<byte> head)
    {
        foreach (var segment in buffer.Slice(0, head.Length))
        {
            head[..segment.Length].CopyTo(MemoryMarshal.AsMemory(segment).Span);
            head = head[segment.Length..];
        }
    }
}
