using System.Buffers;
using System.IO.Compression;
using System.IO.Pipelines;
using System.Text;
using KvStore.Protocol.Snapshots;

namespace KvStore.Daemon.Input;

/// <summary>
/// Turns a file or a pipe into UTF-8. It recognises gzip, UTF-16 and UTF-32 by their first bytes, and names other formats that it cannot read.
/// </summary>
internal static class TextInput
{
    private const int SignatureBytes = 4;

    // Otherwise GZipStream takes a truncated file for a complete one.
    static TextInput() => AppContext.SetSwitch("System.IO.Compression.UseStrictValidation", true);

    /// <summary>
    /// The text. Reading it throws an <see cref="InvalidDataException"/> for corrupt gzip, and a <see cref="DecoderFallbackException"/> for invalid UTF-16.
    /// </summary>
    /// <exception cref="FormatException">The input is of another format.</exception>
    public static async Task<Stream> AsUtf8Async(Stream input, CancellationToken cancellation)
    {
        var (stream, signature) = await PeekAsync(input, cancellation);
        if (signature is [0x1F, 0x8B, ..]) (stream, signature) = await PeekAsync(new GZipStream(stream, CompressionMode.Decompress), cancellation);
        if (RefusalOf(signature) is { } refusal) throw new FormatException(refusal);
        return EncodingOf(signature) is { } encoding ? Encoding.CreateTranscodingStream(stream, encoding, Encoding.UTF8) : stream;
    }

    /// <summary>Any bytes as text without a byte order mark, to search it. What is invalid becomes U+FFFD.</summary>
    public static string Decode(ReadOnlySpan<byte> bytes) =>
        Encoding.GetEncoding((EncodingOf(bytes) ?? Encoding.UTF8).CodePage).GetString(bytes).TrimStart('\ufeff');

    /// <summary>The bytes that have arrived, and a stream that still has them.</summary>
    private static async Task<(Stream Stream, byte[] Signature)> PeekAsync(Stream input, CancellationToken cancellation)
    {
        var pipe = PipeReader.Create(input, new StreamPipeReaderOptions(bufferSize: 64 << 10, leaveOpen: true));
        var start = (await pipe.ReadAtLeastAsync(SignatureBytes, cancellation)).Buffer;
        var signature = start.ToArray();
        pipe.AdvanceTo(start.Start);
        return (pipe.AsStream(), signature);
    }

    /// <summary>Null for UTF-8. Without a byte order mark the zeros tell, because JSON begins with an ASCII character.</summary>
    private static Encoding? EncodingOf(ReadOnlySpan<byte> signature) => signature switch
    {
        [0xFF, 0xFE, 0, 0, ..] or [> 0, 0, 0, 0, ..] => new UTF32Encoding(bigEndian: false, byteOrderMark: false, throwOnInvalidCharacters: true),
        [0, 0, 0xFE, 0xFF, ..] or [0, 0, 0, > 0, ..] => new UTF32Encoding(bigEndian: true, byteOrderMark: false, throwOnInvalidCharacters: true),
        [0xFF, 0xFE, ..] or [> 0, 0, ..] => new UnicodeEncoding(bigEndian: false, byteOrderMark: false, throwOnInvalidBytes: true),
        [0xFE, 0xFF, ..] or [0, > 0, ..] => new UnicodeEncoding(bigEndian: true, byteOrderMark: false, throwOnInvalidBytes: true),
        _ => null,
    };

    private static string? RefusalOf(byte[] signature) => signature switch
    {
        [0x1F, 0x8B, ..] => "the input is compressed with gzip twice: pipe the output of 'zcat FILE' into kvctl",
        _ when signature.AsSpan().StartsWith("KVDS"u8) => "the input is a snapshot, not JSON: use 'kvctl snapshot restore'",
        _ when FileSignature.RefusalOf(signature) is { } refusal => refusal,
        _ => ForeignCiphertext.AtStartOf(signature) is { } ciphertext ? $"the input {ciphertext.Doubt}" : null,
    };
}
