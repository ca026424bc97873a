using System.Text;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>
/// The part of an HTTP/1.x request (RFC 9112) that this endpoint looks at: method, path and host. All other header fields are skipped.
/// <code>METHOD SP ["http://" authority] path ["?" query] SP "HTTP/1." DIGIT CRLF *(field CRLF) CRLF</code>
/// </summary>
/// <param name="Authority">"host" or "host:port", from the target or else from the Host field. Empty if there is none.</param>
internal readonly record struct HttpRequestHead(string Method, string Path, string Authority)
{
    private const string Scheme = "http://";

    /// <summary>How many bytes a head takes, its empty line included; -1 while the end has not arrived.</summary>
    public static int LengthOf(ReadOnlySpan<byte> received)
    {
        var end = received.IndexOf("\r\n\r\n"u8);
        return end < 0 ? -1 : end + 4;
    }

    /// <summary>Parses a whole head; false for anything that is not an HTTP/1.x request for a path.</summary>
    public static bool TryParse(ReadOnlySpan<byte> head, out HttpRequestHead request)
    {
        request = default;
        var line = head[..head.IndexOf("\r\n"u8)];
        var first = line.IndexOf((byte)' ');
        var last = line.LastIndexOf((byte)' ');
        if (first <= 0 || last <= first + 1) return false;
        var method = line[..first];
        var target = line[(first + 1)..last];
        var version = line[(last + 1)..];
        if (version.Length != 8 || !version.StartsWith("HTTP/1."u8) || !char.IsAsciiDigit((char)version[7])) return false;
        if (method.ContainsAnyExceptInRange((byte)'A', (byte)'Z') || target.ContainsAnyExceptInRange((byte)'!', (byte)'~')) return false;
        if (HostOf(head[line.Length..]) is not { } authority) return false;
        var path = Encoding.ASCII.GetString(target).Split('?')[0];
        if (path.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase))
        {
            var parts = path[Scheme.Length..].Split('/', 2);
            (authority, path) = (parts[0], $"/{parts.ElementAtOrDefault(1)}");
        }

        if (path is not ['/', ..]) return false;
        request = new HttpRequestHead(Encoding.ASCII.GetString(method), path, authority);
        return true;
    }

    /// <summary>The value of the Host field; empty if there is none, null if there are two.</summary>
    private static string? HostOf(ReadOnlySpan<byte> fields)
    {
        var name = "host:"u8;
        string? host = null;
        foreach (var range in fields.Split("\r\n"u8))
        {
            var field = fields[range];
            if (field.Length < name.Length || !Ascii.EqualsIgnoreCase(field[..name.Length], name)) continue;
            if (host is not null) return null;
            host = Encoding.ASCII.GetString(field[name.Length..]).Trim();
        }

        return host ?? "";
    }
}
