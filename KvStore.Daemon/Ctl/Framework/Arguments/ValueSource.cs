using System.Buffers.Text;
using KvStore.Daemon.Input;

namespace KvStore.Daemon.Ctl.Framework.Arguments;

/// <summary>Where the bytes of keys and values come from.</summary>
internal static class ValueSource
{
    /// <summary>The bytes of a KEY argument: the argument itself, or what it encodes in base64.</summary>
    /// <exception cref="UsageException">Not base64, or empty.</exception>
    public static byte[] Key(string argument, bool base64)
    {
        var bytes = Text(argument, base64);
        return bytes.Length > 0 ? bytes : throw new UsageException("a key cannot be empty");
    }

    /// <summary>As <see cref="Key"/>, but may be empty: a bound of a range.</summary>
    public static byte[] Text(string argument, bool base64)
    {
        var bytes = RawArguments.ToBytes(argument);
        return base64 ? FromBase64(bytes, "--key-base64") : bytes;
    }

    /// <summary>
    /// The bytes of a VALUE argument: `-` is standard input to its end, anything else the argument itself.
    /// Reading stops one byte past <paramref name="limit"/>, so that the caller can refuse a value that is too large.
    /// </summary>
    /// <exception cref="UsageException">It begins with @, cannot be read, or is not base64.</exception>
    public static async Task<byte[]> ReadValueAsync(
        string argument, bool base64, int limit, Func<Stream> openInput, CancellationToken cancellation)
    {
        // The message must not repeat the value, which may be a password.
        if (argument is ['@', ..])
        {
            throw new UsageException(
                "a VALUE that begins with @ may mean a file or that text. Nothing was changed. "
                + "To store a file, use 'kvctl put KEY - < FILE'. To store the text, use 'kvctl put KEY --value TEXT'");
        }

        if (argument != "-") return Literal(argument, base64);

        // Base64 is four bytes for three, and line breaks may stand between them.
        var most = base64 ? (limit * 3L / 2) + 4 : limit + 1L;
        try
        {
            await using var stream = openInput();
            var bytes = await ReadAsync(stream, most, cancellation);

            // What was cut off must not be decoded: it could come out short enough to be stored.
            return base64 && bytes.Length < most ? FromBase64(bytes, "--value-base64") : bytes;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new UsageException($"cannot read standard input: {e.Message}");
        }
    }

    /// <summary>The bytes of a value that is only a value, whatever it begins with.</summary>
    /// <exception cref="UsageException">Not base64.</exception>
    public static byte[] Literal(string argument, bool base64) =>
        base64 ? FromBase64(RawArguments.ToBytes(argument), "--value-base64") : RawArguments.ToBytes(argument);

    /// <summary>Whether the argument is `-` or `@FILE`.</summary>
    public static bool IsStream(string argument) => argument is "-" or ['@', ..];

    /// <summary>Opens `-` or `@FILE`.</summary>
    /// <exception cref="UsageException">It cannot be opened.</exception>
    public static Stream OpenStream(string argument, Func<Stream> openInput) => argument switch
    {
        "-" => openInput(),
        "@" => throw new UsageException("@ needs a file name"),
        _ => SnapshotPath.Open(argument[1..]),
    };

    private static async Task<byte[]> ReadAsync(Stream stream, long most, CancellationToken cancellation)
    {
        using var bytes = new MemoryStream();
        var buffer = new byte[64 * 1024];
        while (bytes.Length < most)
        {
            var wanted = (int)Math.Min(buffer.Length, most - bytes.Length);
            // A read of a terminal or a pipe does not notice the token: it is left behind, and the process ends.
            var got = await stream.ReadAsync(buffer.AsMemory(0, wanted), cancellation).AsTask().WaitAsync(cancellation);
            if (got == 0) break;
            bytes.Write(buffer, 0, got);
        }

        return bytes.ToArray();
    }

    private static byte[] FromBase64(byte[] text, string option)
    {
        if (!Base64.IsValid(text, out var length)) throw new UsageException($"{option}: '{Shortened(text)}' is not base64");
        var bytes = new byte[length];
        Base64.DecodeFromUtf8(text, bytes, out _, out var written);
        return bytes[..written];
    }

    private static string Shortened(byte[] text) =>
        RawArguments.Printable(RawArguments.Decode(text.AsSpan(0, Math.Min(text.Length, 40)))) + (text.Length > 40 ? "..." : "");
}
