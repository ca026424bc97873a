using System.Runtime.InteropServices;

namespace KvStore.Daemon.Commands;

/// <summary>
/// systemd sets JOURNAL_STREAM to the device and inode of the stream that leads to the journal (systemd.exec(5)). Every process below a service
/// inherits the variable, also one whose output goes elsewhere.
/// </summary>
internal static partial class JournalStream
{
    private const int StandardError = 2;
    private const int OfDescriptor = 0x1000; // AT_EMPTY_PATH
    private const uint InodeWanted = 0x100; // STATX_INO

    /// <summary>Size of struct statx, and the offsets of stx_ino, stx_dev_major and stx_dev_minor. They are the same on all processors.</summary>
    private const int StatusBytes = 256, InodeAt = 32, MajorAt = 136, MinorAt = 140;

    public static bool IsStandardError => Environment.GetEnvironmentVariable("JOURNAL_STREAM") is { } stream && stream == NameOf(StandardError);

    /// <summary>"DEVICE:INODE" in decimal; null if the descriptor is closed.</summary>
    internal static string? NameOf(int descriptor)
    {
        Span<byte> status = stackalloc byte[StatusBytes];
        if (Status(descriptor, "", OfDescriptor, InodeWanted, status) != 0) return null;
        var device = MakeDevice(BitConverter.ToUInt32(status[MajorAt..]), BitConverter.ToUInt32(status[MinorAt..]));
        return $"{device}:{BitConverter.ToUInt64(status[InodeAt..])}";
    }

    [LibraryImport("libc.so.6", EntryPoint = "statx", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Status(int descriptor, string path, int flags, uint wanted, Span<byte> status);

    [LibraryImport("libc.so.6", EntryPoint = "gnu_dev_makedev")]
    private static partial ulong MakeDevice(uint major, uint minor);
}
