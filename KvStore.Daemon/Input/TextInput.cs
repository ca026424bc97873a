using System.Buffers;
using System.IO.Compression;
using System.IO.Pipelines;
using System.Text;
using KvStore.Core.SnapshotFiles;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Input;

/// <summary>
/// Turns a file or a pipe into UTF-8, by the rule of <see cref="TextFile"/>. It unpacks gzip, and names other formats
/// that it cannot read.
/// </summary>
internal static class TextInput
{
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
        if (TextFile.WideEncodingOf(signature) is { } wide)
            return Encoding.CreateTranscodingStream(stream, wide, Encoding.UTF8);
        return signature.Take(TextFile.MarkBytes).Contains((byte)0) ? throw TextFile.ZeroByte(line: 1) : stream;
    }

    /// <summary>The bytes that have arrived, and a stream that still has them.</summary>
    private static async Task<(Stream Stream, byte[] Signature)> PeekAsync(Stream input, CancellationToken cancellation)
    {
        var pipe = PipeReader.Create(input, new StreamPipeReaderOptions(bufferSize: 64 << 10, leaveOpen: true));
        var start = (await pipe.ReadAtLeastAsync(TextFile.MarkBytes, cancellation)).Buffer;
        var signature = start.ToArray();
        pipe.AdvanceTo(start.Start);
        return (pipe.AsStream(), signature);
    }

    private static string? RefusalOf(byte[] signature) => signature switch
    {
        [0x1F, 0x8B, ..] => "the input is compressed with gzip twice: pipe the output of 'zcat FILE' into kvctl",
        _ when signature.AsSpan().StartsWith("KVDS"u8) => "the input is a snapshot, not JSON: use 'kvctl snapshot restore'",
        _ when FileSignature.RefusalOf(signature) is { } refusal => refusal,
        _ => ForeignCiphertext.AtStartOf(signature) is { } ciphertext ? $"the input {ciphertext.Doubt}" : null,
    };
}
