using System.Runtime.InteropServices;
using KvStore.Daemon.Config;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Daemon.Ctl.Framework.Secrets;

/// <summary>A file on no disk, for a child that wants a path. Each child that starts meanwhile inherits it.</summary>
internal sealed class MemoryFile : IDisposable
{
    private readonly SafeFileHandle _handle;

    /// <exception cref="IOException">The kernel refuses it.</exception>
    public MemoryFile(ReadOnlySpan<byte> content)
    {
        var descriptor = Libc.CreateMemoryFile("kvctl", flags: 0);
        if (descriptor < 0) throw new IOException($"memfd_create: {Marshal.GetLastPInvokeErrorMessage()}");
        _handle = new SafeFileHandle(descriptor, ownsHandle: true);
        Location = $"/proc/self/fd/{descriptor}";
        File.SetUnixFileMode(_handle, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        RandomAccess.Write(_handle, content, fileOffset: 0);
    }

    /// <summary>Its path in this process, and in a child.</summary>
    public string Location { get; }

    public void Dispose() => _handle.Dispose();
}
