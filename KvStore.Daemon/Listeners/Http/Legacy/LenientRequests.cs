using System.IO.Pipelines;
using System.Text;

namespace KvStore.Daemon.Listeners.Http.Legacy;

/// <summary>
/// Release 0.1 answered two kinds of requests that Kestrel refuses: HTTP/1.1 without a Host field, as hand-written probes send it, and a scheme in upper case.
/// </summary>
internal static class LenientRequests
{
    /// <inheritdoc cref="RequestHead.CorrectAsync"/>
    public static Task CorrectAsync(PipeReader input, int maxHeadBytes) =>
        RequestHead.CorrectAsync(input, maxHeadBytes, TryCorrect);

    /// <summary>Returns false if the head is not complete yet.</summary>
    internal static bool TryCorrect(Span<byte> received)
    {
        var end = received.IndexOf("\n\r\n"u8) is >= 0 and var crlf ? crlf : received.IndexOf("\n\n"u8);
        if (end < 0) return false;
        var line = received[..received.IndexOfAny("\r\n"u8)];
        var scheme = line[(line.IndexOf((byte)' ') + 1)..];
        if (scheme.Length > 7 && Ascii.EqualsIgnoreCase(scheme[..7], "http://"u8)) "http://"u8.CopyTo(scheme);
        var hasHost = Encoding.Latin1.GetString(received[..end]).Contains("\nhost:", StringComparison.OrdinalIgnoreCase);
        if (!hasHost && line.EndsWith(" HTTP/1.1"u8)) line[^1] = (byte)'0';
        return true;
    }
}
