using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Protocol.Fallback;

/// <summary>
/// A small file that only its owner may read, in a folder that another program can write. An exclusive create, a rename
/// and an unlink follow no link, so a link that appears at any moment redirects no write.
/// </summary>
/// <param name="path">A full path.</param>
internal sealed partial class PrivateFile(string path)
{
    private const string TemporaryMark = ".kvd-new-";
    private const int ReadOnlyCloseOnExec = 0x80000;
    private const int TemporaryIdLength = 32;

    /// <summary>LOCK_EX with LOCK_NB, and EWOULDBLOCK.</summary>
    private const int ExclusiveAtOnce = 6;
    private const int WouldBlock = 11;
    private const int LockAttempts = 100;
    private const int LockPauseMs = 10;

    /// <summary>AT_FDCWD, STATX_TYPE with STATX_UID, and the offsets of stx_uid and stx_mode in struct statx.</summary>
    private const int CurrentDirectory = -100;
    private const uint TypeAndOwner = 9;
    private const int OwnerAt = 20;
    private const int ModeAt = 28;
    private const int StatusBytes = 256;

    /// <summary>S_IFMT and S_IFREG.</summary>
    private const int TypeMask = 0xF000;
    private const int RegularType = 0x8000;

    private string Folder => Path.GetDirectoryName(path) ?? path;

    /// <summary>Returns a failure's message without the temporary name, which differs at each attempt.</summary>
    public static string CauseOf(Exception failure)
    {
        var parts = failure.Message.TrimEnd('.').Split(TemporaryMark);
        return parts[0] + string.Concat(parts.Skip(1).SelectMany(part => part.Skip(TemporaryIdLength)));
    }

    public override string ToString() => path;

    /// <summary>Waits for at most a second, because a frozen process must not keep a service from starting.</summary>
    /// <returns>What releases the lock.</returns>
    public IDisposable? LockFolder()
    {
        var descriptor = OperatingSystem.IsLinux() ? Open($"{Folder}/.", ReadOnlyCloseOnExec) : -1;
        if (descriptor < 0) return null;
        for (var attempt = 0; attempt < LockAttempts; attempt++)
        {
            if (Flock(descriptor, ExclusiveAtOnce) == 0 || Marshal.GetLastPInvokeError() != WouldBlock) break;
            Thread.Sleep(LockPauseMs);
        }

        return new SafeFileHandle(descriptor, ownsHandle: true);
    }

    /// <returns>Its first bytes: none unless it is a regular file, and null if that is missing or empty.</returns>
    public byte[]? Head(int maxBytes)
    {
        var status = new FileInfo(path);
        if (status.LinkTarget is not null || Directory.Exists(path)) return [];
        if (!status.Exists) return null;

        // Pipes and devices have no length, and opening one could block.
        if (status.Length == 0) return Status() is { IsRegular: true } ? null : [];
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        var bytes = new byte[file.CanSeek ? Math.Min(file.Length, maxBytes) : 0];
        file.ReadExactly(bytes);
        return bytes;
    }

    /// <summary>Says why a user other than this one and root could have written the file, or returns null.</summary>
    public string? Exposure()
    {
        if (OperatingSystem.IsWindows()) return null;
        var isShared = (File.GetUnixFileMode(path) & (UnixFileMode.GroupWrite | UnixFileMode.OtherWrite)) != 0;
        return OtherOwner() is { } owner ? $"its owner is the user {owner}" : isShared ? "its mode allows that" : null;
    }

    /// <summary>After a crash, the file has all old bytes or all new ones.</summary>
    public void Replace(ReadOnlySpan<byte> bytes)
    {
        // Another instance of the service may be writing a younger one.
        DeleteTemporaries(before: DateTime.UtcNow.AddMinutes(-1));
        var temporary = $"{path}{TemporaryMark}{Guid.NewGuid():N}";
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, BufferSize = 0 };
        if (!OperatingSystem.IsWindows()) options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        try
        {
            using (var file = new FileStream(temporary, options))
            {
                file.Write(bytes);
                file.Flush(flushToDisk: true);
            }

            File.Move(temporary, path, overwrite: true);
        }
        finally
        {
            File.Delete(temporary);
        }

        SyncFolder();
    }

    /// <summary>Also deletes what a crash in <see cref="Replace"/> has left.</summary>
    public void Delete()
    {
        if (!Directory.Exists(Folder)) return;
        var existed = File.Exists(path);
        File.Delete(path);
        DeleteTemporaries(before: DateTime.MaxValue);
        if (existed) SyncFolder();
    }

    [LibraryImport("libc", EntryPoint = "open", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string name, int flags);

    [LibraryImport("libc", EntryPoint = "statx", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Statx(int directory, string name, int flags, uint wanted, Span<byte> status);

    [LibraryImport("libc", EntryPoint = "flock", SetLastError = true)]
    private static partial int Flock(int descriptor, int operation);

    [LibraryImport("libc", EntryPoint = "geteuid")]
    private static partial uint EffectiveUser();

    private uint? OtherOwner() => Status() is { Owner: not 0 and var owner } && owner != EffectiveUser() ? owner : null;

    private (uint Owner, bool IsRegular)? Status()
    {
        if (OperatingSystem.IsWindows()) return null;
        Span<byte> status = stackalloc byte[StatusBytes];
        try
        {
            if (Statx(CurrentDirectory, path, flags: 0, TypeAndOwner, status) != 0) return null;
            var type = BitConverter.ToUInt16(status[ModeAt..]) & TypeMask;
            return (BitConverter.ToUInt32(status[OwnerAt..]), type == RegularType);
        }
        catch (EntryPointNotFoundException)
        {
            // macOS and older versions of musl have no statx.
            return null;
        }
    }

    private void DeleteTemporaries(DateTime before)
    {
        var start = path + TemporaryMark;
        foreach (var other in Directory.GetFiles(Folder, $"*{TemporaryMark}*"))
        {
            var isOwn = other.StartsWith(start, StringComparison.Ordinal)
                && Guid.TryParseExact(other.AsSpan(start.Length), "N", out _);
            if (isOwn && File.GetLastWriteTimeUtc(other) < before) File.Delete(other);
        }
    }

    /// <summary>.NET cannot open a folder.</summary>
    private void SyncFolder()
    {
        if (!OperatingSystem.IsLinux()) return;
        var descriptor = Open($"{Folder}/.", ReadOnlyCloseOnExec);
        if (descriptor < 0) throw new IOException("its folder cannot be opened for a sync");
        using var folder = new SafeFileHandle(descriptor, ownsHandle: true);
        RandomAccess.FlushToDisk(folder);
    }
}
