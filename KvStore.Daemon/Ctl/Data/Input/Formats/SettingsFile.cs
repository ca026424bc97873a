using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using System.Text.Unicode;
using KvStore.Daemon.Config;
using KvStore.Daemon.Input;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data.Input.Formats;

/// <summary>Reads a whole file of settings, so that a mistake anywhere is found before the first write.</summary>
internal static class SettingsFile
{
    /// <summary>How much of a text tells its format.</summary>
    public const int HeadBytes = 64 << 10;

    private const int MaxBytes = 32 << 20;

    /// <summary>Returns the start of an input as text, and a stream that has all of that text in UTF-8.</summary>
    /// <exception cref="FormatException">The input is of a foreign format.</exception>
    public static async Task<(string Head, Stream Text)> HeadAsync(Stream input, CancellationToken cancellation)
    {
        var (pipe, start) = await StartAsync(input, HeadBytes, cancellation);
        var head = Encoding.UTF8.GetString(start.Slice(0, Math.Min(start.Length, HeadBytes))).TrimStart('\ufeff');
        pipe.AdvanceTo(start.Start);
        return (head, pipe.AsStream());
    }

    /// <param name="input">In any form that <see cref="TextInput"/> knows.</param>
    /// <exception cref="FormatException">It is too large, or no text.</exception>
    public static async Task<string> TextAsync(Stream input, CancellationToken cancellation)
    {
        var (_, all) = await StartAsync(input, MaxBytes + 1, cancellation);
        return all.Length <= MaxBytes ? Normalised(all.ToArray()) : throw new FormatException(
            $"a file of settings has at most {MaxBytes >> 20} MiB. Split it, or import records in JSON");
    }

    /// <inheritdoc cref="SettingList(byte[], bool)" path="/param"/>
    /// <exception cref="FormatException">It names the line and the cause.</exception>
    public static SettingList Parse(string text, ImportFormat format, byte[] prefix, bool findsSecrets = false)
    {
        var settings = new SettingList(prefix, findsSecrets)
        {
            IsBlank = string.IsNullOrWhiteSpace(text),
            IsJson = format == ImportFormat.Json,
        };
        try
        {
            var dialect = format == ImportFormat.Dotenv ? EnvironmentDialect.Dotenv : EnvironmentDialect.Env;
            if (format == ImportFormat.Json) JsonSettings.Read(text, settings);
            else if (format == ImportFormat.Yaml) YamlSettings.Read(text, settings);
            else if (format == ImportFormat.Csv) CsvSettings.Read(text, settings);
            else EnvironmentSettings.Read(text, dialect, settings);
            return settings;
        }
        catch (FormatException) when ($"\n{text}".IndexOf("\n<<<<<<< ", StringComparison.Ordinal) is >= 0 and var at)
        {
            throw LineMessages.Fault(text.AsSpan(0, at).Count('\n') + 1, "a merge conflict begins. Resolve it");
        }
    }

    private static async Task<(PipeReader Pipe, ReadOnlySequence<byte> Start)> StartAsync(
        Stream input, int bytes, CancellationToken cancellation)
    {
        try
        {
            // A read of a terminal or a pipe does not notice the token.
            var text = await TextInput.AsUtf8Async(input, cancellation).WaitAsync(cancellation);
            var pipe = PipeReader.Create(text, new StreamPipeReaderOptions(bufferSize: HeadBytes, leaveOpen: true));
            return (pipe, (await pipe.ReadAtLeastAsync(bytes, cancellation).AsTask().WaitAsync(cancellation)).Buffer);
        }
        catch (Exception e) when (e is InvalidDataException or DecoderFallbackException)
        {
            const string Gzip = "the gzip data is truncated or corrupt; check the file with 'gzip -t'";
            throw new FormatException(e is InvalidDataException ? Gzip : TextFile.Damaged, e);
        }
    }

    private static string Normalised(ReadOnlySpan<byte> bytes)
    {
        var line = 1;
        foreach (var range in bytes.Split((byte)'\n'))
        {
            if (!Utf8.IsValid(bytes[range]) || bytes[range].Contains((byte)0))
                throw LineMessages.Fault(line, "it is not UTF-8 text. Save the file as UTF-8");
            line++;
        }

        // If every line ends with CRLF, the editor has added the CR inside quotes, too. In any other file, a CR between
        // quotes is part of the value.
        var text = Encoding.UTF8.GetString(bytes).TrimStart('\ufeff');
        var isFromWindows = bytes.Count("\r\n"u8) == bytes.Count((byte)'\n');
        return isFromWindows ? text.Replace("\r\n", "\n", StringComparison.Ordinal) : text;
    }
}
