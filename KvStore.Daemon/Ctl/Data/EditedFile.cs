using System.Runtime.InteropServices;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>The file in which `edit` hands a value to the editor, alone in a private temporary directory.</summary>
internal sealed class EditedFile
{
    private readonly DirectoryInfo _directory;
    private readonly ReadOnlyMemory<byte> _value;

    private EditedFile(DirectoryInfo directory, string name, ReadOnlyMemory<byte> value) =>
        (_directory, _value, Location) = (directory, value, Path.Combine(directory.FullName, name));

    public string Location { get; }

    private long Length => new FileInfo(Location) is { Exists: true } file ? file.Length : 0;

    /// <exception cref="IOException">The file cannot be written. Nothing of it is left.</exception>
    public static EditedFile Create(byte[] key, ReadOnlyMemory<byte> value)
    {
        DirectoryInfo? directory = null;
        try
        {
            directory = Directory.CreateTempSubdirectory("kvctl-edit-");
            var file = new EditedFile(directory, $"value{ExtensionOf(key)}", value);
            File.WriteAllBytes(file.Location, value.Span);
            File.SetUnixFileMode(file.Location, UnixFileMode.UserRead | UnixFileMode.UserWrite);
            return file;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            directory?.Delete(recursive: true);
            throw new IOException(
                $"cannot write a temporary file in {Path.GetTempPath()}: {CauseOf(failure)}. "
                + "TMPDIR names another directory");
        }
    }

    /// <exception cref="IOException">The file is gone, or cannot be read.</exception>
    /// <exception cref="UsageException">It is too large for a value.</exception>
    public byte[] Read()
    {
        try
        {
            if (Length > Limits.ValueBytes)
                throw new UsageException($"a value has at most {Limits.ValueBytes >> 20} MiB");
            return InputFile.ReadBytes(Location);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new IOException($"cannot read the edited file {Location}: {CauseOf(failure)}. Nothing was changed");
        }
    }

    /// <summary>Removes the directory, except what may be the only copy of the user's text.</summary>
    /// <param name="isSaved">The cluster has the text, so the editor's own files are removed too.</param>
    /// <returns>A message about what stays, or null.</returns>
    public string? Remove(bool isSaved)
    {
        try
        {
            if (!Directory.Exists(_directory.FullName)) return null;
            if (!isSaved && HasOtherText()) return $"your text is in {Location}";
            File.Delete(Location);

            // After a hangup, vim leaves its swap file here, and nano a copy of its buffer.
            if (!isSaved && _directory.EnumerateFileSystemInfos().Any())
                return $"the editor has left files in {_directory.FullName}";
            _directory.Delete(recursive: true);
            return null;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return $"{_directory.FullName} was not removed, and may contain the value: {CauseOf(failure)}";
        }
    }

    private bool HasOtherText() =>
        Length > 0 && (Length != _value.Length || !_value.Span.SequenceEqual(InputFile.ReadBytes(Location)));

    /// <summary>Editors choose their syntax by the extension.</summary>
    private static string ExtensionOf(byte[] key)
    {
        var extension = Path.GetExtension(KeyText.Display(key));
        return extension.Length <= 12 && extension.Skip(1).All(char.IsAsciiLetterOrDigit) ? extension : "";
    }

    /// <summary>The runtime's own messages repeat the path, or do not name the cause.</summary>
    private static string CauseOf(Exception failure) => failure switch
    {
        FileNotFoundException or DirectoryNotFoundException => Marshal.GetPInvokeErrorMessage(ProcessSyscalls.NoSuchFile),
        UnauthorizedAccessException => Marshal.GetPInvokeErrorMessage(ProcessSyscalls.AccessDenied),
        { HResult: > 0 and var errno } => Marshal.GetPInvokeErrorMessage(errno),
        _ => failure.Message,
    };
}
