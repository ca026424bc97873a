using System.Runtime.InteropServices;
using System.Text;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Plans;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Input;

/// <summary>Turns each file below a directory into a put of its exact bytes. Its relative path follows the prefix.</summary>
internal sealed partial class FolderRecords(string directory, byte[] prefix, CancellationToken cancellation)
{
    private const int MaxPathBytes = 4096;
    private const string Skipped = ".git";

    private readonly WantedRecords _wanted = new();

    /// <summary>The real paths of the directories that are being read, from the root on. Each ends with a slash.</summary>
    private readonly List<string> _open = [];

    /// <summary>Whether a file of one line loses its line break, which an editor has added.</summary>
    public bool Trims { get; init; }

    /// <summary>It skips no file silently, because --prune would then delete its key.</summary>
    /// <exception cref="FormatException">It names the file that cannot be used.</exception>
    public WantedRecords Load()
    {
        Visit("");
        return _wanted;
    }

    private static string RealPathOf(string path)
    {
        Span<byte> real = stackalloc byte[MaxPathBytes];
        if (RealPath(path, real) != 0) return Encoding.UTF8.GetString(real[..real.IndexOf((byte)0)]);
        var cause = Marshal.GetLastPInvokeErrorMessage();
        throw new IOException(path.Contains('\uFFFD') ? "its name is not UTF-8. Rename it"
            : new FileInfo(path).LinkTarget is { } target ? $"it is a link to '{target}': {cause}" : cause);
    }

    [LibraryImport("libc.so.6", EntryPoint = "realpath", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial nint RealPath(string path, Span<byte> resolved);

    private void Visit(string name)
    {
        cancellation.ThrowIfCancellationRequested();
        var path = Path.Join(directory, name);
        try
        {
            var real = RealPathOf(path);
            var folder = real.TrimEnd('/') + '/';
            if (_open is [var root, ..] && (!folder.StartsWith(root, StringComparison.Ordinal) || folder[root.Length..].Split('/').Contains(Skipped)))
                throw new IOException($"it is a link to '{real}', outside the synchronised files. Replace it by a copy, or delete it");
            if (Directory.Exists(real)) AddDirectory(name, folder);
            else AddFile(name, real);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new FormatException($"cannot use '{path}': {e.Message}", e);
        }
    }

    private void AddDirectory(string name, string real)
    {
        if (_open.Contains(real)) throw new IOException("it is a link to a directory that contains it. Delete it");
        _wanted.Charge(name.Length);
        _open.Add(real);
        foreach (var entry in Directory.GetFileSystemEntries(real).Select(Path.GetFileName).Order(StringComparer.Ordinal))
            if (entry != Skipped) Visit(Path.Join(name, entry));
        _open.Remove(real);
    }

    private void AddFile(string name, string real)
    {
        byte[] key = [.. prefix, .. Encoding.UTF8.GetBytes(name)];
        if (FileStatus.Of(real) is not { IsRegularFile: true }) throw new IOException("it is a pipe, a socket or a device. Move it away");
        if (key.Length > Limits.KeyBytes) throw new IOException($"its key would have more than {Limits.KeyBytes} bytes. Shorten its path");
        if (new FileInfo(real).Length > Limits.ValueBytes) throw new IOException($"a value has at most {Limits.ValueBytes >> 20} MiB. Move it away");
        ReadOnlyMemory<byte> value = InputFile.ReadBytes(real);
        if (Trims && !value.IsEmpty && value.Span.IndexOf((byte)'\n') == value.Length - 1) value = value[..^(value.Span.EndsWith("\r\n"u8) ? 2 : 1)];
        _wanted.Add(new WriteOperation(WriteKind.Put, key, value));
    }
}
