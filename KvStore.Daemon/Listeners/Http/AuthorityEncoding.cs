using System.Buffers;
using System.Text;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>
/// Decodes the :authority of HTTP/2 so that Kestrel accepts it. gRPC clients send their whole target there, such as "http://host:2379" or
/// "#initially=[host:2379]", and Kestrel would reset the stream. A scheme is dropped, and any other text that is no host counts as none.
/// </summary>
internal sealed class AuthorityEncoding : Encoding
{
    private static readonly SearchValues<byte> s_nameBytes = SearchValues.Create("-.0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz"u8);
    private static readonly SearchValues<byte> s_ipv6Bytes = SearchValues.Create(".0123456789:ABCDEFabcdef"u8);
    private static readonly AuthorityEncoding s_instance = new();

    /// <summary>Returns null for the other headers, which keep Kestrel's encoding.</summary>
    public static Encoding? Select(string header) => header == ":authority" ? s_instance : null;

    public override int GetCharCount(byte[] bytes, int index, int count) => HostIn(bytes.AsSpan(index, count)).Length;

    public override int GetChars(byte[] bytes, int byteIndex, int byteCount, char[] chars, int charIndex) =>
        ASCII.GetChars(HostIn(bytes.AsSpan(byteIndex, byteCount)), chars.AsSpan(charIndex));

    public override int GetMaxCharCount(int byteCount) => byteCount;

    public override int GetByteCount(char[] chars, int index, int count) => throw new NotSupportedException();

    public override int GetBytes(char[] chars, int charIndex, int charCount, byte[] bytes, int byteIndex) => throw new NotSupportedException();

    public override int GetMaxByteCount(int charCount) => throw new NotSupportedException();

    private static ReadOnlySpan<byte> HostIn(ReadOnlySpan<byte> target)
    {
        var authority = target[(target.IndexOf("://"u8) is >= 0 and var scheme ? scheme + 3 : 0)..];
        var colon = authority.LastIndexOf((byte)':');
        var hasPort = colon >= 0 && authority[(colon + 1)..] is { IsEmpty: false } port && !port.ContainsAnyExceptInRange((byte)'0', (byte)'9');
        var host = hasPort ? authority[..colon] : authority;
        var isHost = host is [(byte)'[', .. { Length: >= 3 } address, (byte)']'] ? !address.ContainsAnyExcept(s_ipv6Bytes)
            : !host.IsEmpty && !host.ContainsAnyExcept(s_nameBytes);
        return isHost ? authority : [];
    }
}
