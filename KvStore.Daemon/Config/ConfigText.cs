using System.Text;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Config;

/// <summary>The text of a configuration file: how it is read, and how messages repeat it.</summary>
internal static class ConfigText
{
    private const int MaxFileBytes = 1 << 20;
    private const int MaxExcerptBytes = 120;

    /// <inheritdoc cref="TextFile.Decode"/>
    /// <inheritdoc cref="ReadBytes" path="/exception"/>
    public static string Read(string path) => TextFile.Decode(ReadBytes(path));

    /// <exception cref="IOException">The file is too large, or see <see cref="InputFile.OpenRead"/>.</exception>
    public static byte[] ReadBytes(string path)
    {
        using var file = InputFile.OpenRead(path);
        using var bytes = new MemoryStream();
        Span<byte> block = stackalloc byte[4096];
        while (file.Read(block) is > 0 and var count)
        {
            bytes.Write(block[..count]);
            if (bytes.Length > MaxFileBytes) throw new IOException("it is larger than 1 MiB. Check that this is the right file");
        }

        return bytes.ToArray();
    }

    /// <inheritdoc cref="Utf8Text.Excerpt"/>
    public static string Excerpt(string text) => Utf8Text.Excerpt(Encoding.UTF8.GetBytes(text), MaxExcerptBytes);
}
