using System.Runtime.InteropServices;

namespace KvStore.Daemon.Ctl.Framework.Output;

/// <summary>The file, pipe, socket or device to which a descriptor leads.</summary>
/// <param name="Name">"DEVICE:INODE" in decimal.</param>
/// <param name="Bytes">The size of a file; otherwise 0.</param>
internal sealed partial record DescriptorStatus(string Name, long Bytes, bool IsRegularFile)
{
    private const int OfDescriptor = 0x1000; // AT_EMPTY_PATH
    private const uint Wanted = 0x301; // STATX_TYPE | STATX_INO | STATX_SIZE

    /// <summary>The size of struct statx, and the offsets of its fields. They are the same on all processors.</summary>
    private const int StatusBytes = 256, ModeAt = 28, InodeAt = 32, SizeAt = 40, MajorAt = 136, MinorAt = 140;

    /// <summary>Null if the descriptor is closed.</summary>
    public static DescriptorStatus? Of(int descriptor)
    {
        Span<byte> status = stackalloc byte[StatusBytes];
        if (Status(descriptor, "", OfDescriptor, Wanted, status) != 0) return null;
        var device = MakeDevice(BitConverter.ToUInt32(status[MajorAt..]), BitConverter.ToUInt32(status[MinorAt..]));
        return new(
            $"{device}:{BitConverter.ToUInt64(status[InodeAt..])}", BitConverter.ToInt64(status[SizeAt..]),
            (BitConverter.ToUInt16(status[ModeAt..]) & 0xF000) == 0x8000); // S_IFMT, S_IFREG
    }

    [LibraryImport("libc.so.6", EntryPoint = "statx", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Status(int descriptor, string path, int flags, uint wanted, Span<byte> status);

    [LibraryImport("libc.so.6", EntryPoint = "gnu_dev_makedev")]
    private static partial ulong MakeDevice(uint major, uint minor);
}
