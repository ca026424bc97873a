using System.Buffers;
using System.Text;

namespace KvStore.Daemon.Api;

/// <summary>Decodes the parts of a URL into bytes, because a key need not be text.</summary>
internal static class RequestTarget
{
    /// <param name="isForm">Whether a plus sign means a space, as it does in a query.</param>
    /// <exception cref="Protocol.Client.KvException">A percent sign begins no escape.</exception>
    public static byte[] Decode(ReadOnlySpan<char> text, bool isForm)
    {
        var (bytes, length) = (new byte[text.Length], 0);
        for (var at = 0; at < text.Length; at++, length++)
        {
            if (!char.IsAscii(text[at])) throw ApiErrors.Invalid("the URL has a character that is not ASCII", "percent-encode the bytes of its UTF-8");
            if (text[at] != '%') bytes[length] = (byte)(isForm && text[at] == '+' ? ' ' : text[at]);
            else if (at + 2 < text.Length && Convert.FromHexString(text.Slice(at + 1, 2), bytes.AsSpan(length), out _, out _) == OperationStatus.Done) at += 2;
            else throw ApiErrors.Invalid("the URL has a % that is not followed by two hexadecimal digits", "write a percent sign as %25");
        }

        return length == bytes.Length ? bytes : bytes[..length];
    }

    /// <summary>Returns the parameters of a query in their order. One without an equals sign has an empty value.</summary>
    /// <inheritdoc cref="Decode"/>
    public static List<(string Name, byte[] Value)> ParseQuery(ReadOnlySpan<char> query)
    {
        var parameters = new List<(string, byte[])>();
        foreach (var range in query.Split('&'))
        {
            var pair = query[range];
            var name = pair.IndexOf('=') is >= 0 and var equals ? pair[..equals] : pair;
            if (pair.IsEmpty) continue;
            parameters.Add((Encoding.UTF8.GetString(Decode(name, isForm: true)), Decode(pair[Math.Min(name.Length + 1, pair.Length)..], isForm: true)));
        }

        return parameters;
    }
}
