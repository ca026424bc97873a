using System.Runtime.InteropServices;
using KvStore.Daemon.Config;

namespace KvStore.Daemon.Ctl.Framework.Output;

/// <summary>The file, pipe, socket or device to which a descriptor leads.</summary>
/// <param name="Name">"DEVICE:INODE" in decimal.</param>
/// <param name="Bytes">The size of a file; otherwise 0.</param>
internal sealed partial record DescriptorStatus(string Name, long Bytes, bool IsRegularFile)
{
    /// <summary>Null if the descriptor is closed.</summary>
    public static DescriptorStatus? Of(int descriptor) => FileStatus.Of(descriptor) is { } file
        ? new($"{MakeDevice(file.DeviceMajor, file.DeviceMinor)}:{file.Inode}", file.Bytes, file.IsRegularFile)
        : null;

    [LibraryImport("libc.so.6", EntryPoint = "gnu_dev_makedev")]
    private static partial ulong MakeDevice(uint major, uint minor);
}
