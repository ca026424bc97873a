using System.Runtime.InteropServices;

namespace KvStore.Daemon.Config;

/// <summary>The kernel's struct statx, which has the same layout on all architectures. Times are nanoseconds since the Unix epoch.</summary>
[StructLayout(LayoutKind.Explicit, Size = 256)]
internal readonly partial struct FileStatus
{
    private const int CurrentDirectory = -100; // AT_FDCWD
    private const int NoFollow = 0x100; // AT_SYMLINK_NOFOLLOW
    private const int EmptyPath = 0x1000; // AT_EMPTY_PATH
    private const uint BasicFields = 0x7ff; // STATX_BASIC_STATS
    private const uint BirthField = 0x800; // STATX_BTIME

    [FieldOffset(0)]
    private readonly uint _fields;

    [FieldOffset(20)]
    public readonly int Owner;

    [FieldOffset(28)]
    private readonly ushort _mode;

    [FieldOffset(32)]
    public readonly ulong Inode;

    [FieldOffset(40)]
    public readonly long Bytes;

    [FieldOffset(80)]
    private readonly Timestamp _born;

    [FieldOffset(96)]
    private readonly Timestamp _changed;

    [FieldOffset(112)]
    private readonly Timestamp _modified;

    [FieldOffset(136)]
    public readonly uint DeviceMajor;

    [FieldOffset(140)]
    public readonly uint DeviceMinor;

    /// <summary>The birth time. Null if the file system does not record it.</summary>
    public long? BornNs => (_fields & BirthField) != 0 && _born.Ns != 0 ? _born.Ns : null;

    public long ChangedNs => _changed.Ns;

    public long ModifiedNs => _modified.Ns;

    public bool IsRegularFile => (_mode & 0xF000) == 0x8000; // S_IFMT, S_IFREG

    /// <summary>Returns the status of a path, without following a symbolic link. Returns null if statx fails.</summary>
    public static FileStatus? Of(string path) => Statx(CurrentDirectory, path, NoFollow, BasicFields | BirthField, out var status) == 0 ? status : null;

    /// <summary>Returns null if the descriptor is closed.</summary>
    public static FileStatus? Of(int descriptor) =>
        Statx(descriptor, "", EmptyPath, BasicFields, out var status) == 0 ? status : null;

    [LibraryImport("libc.so.6", EntryPoint = "statx", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Statx(int directory, string path, int flags, uint wanted, out FileStatus status);

    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct Timestamp(long Seconds, uint Nanoseconds)
    {
        public long Ns => (Seconds * 1_000_000_000) + Nanoseconds;
    }
}
