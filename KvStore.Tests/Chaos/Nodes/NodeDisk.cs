using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Tests.Chaos.Nodes;

/// <summary>
/// A small ext4 filesystem of a node's own, on a loop device: fdatasync is real, and filling it affects no other node. It is unmounted with the
/// mount namespace of the run at the latest.
/// </summary>
internal sealed partial class NodeDisk : IDisposable
{
    /// <summary>What kvd keeps in reserve is a part of this.</summary>
    private const long SizeBytes = 1L << 30;

    /// <summary>The filesystem's own bookkeeping for a large file.</summary>
    private const long OverheadBytes = 1 << 20;

    private const int FillTries = 10;
    private const nuint Shutdown = 0x8004_587D; // EXT4_IOC_SHUTDOWN
    private const uint WithoutJournal = 2; // EXT4_GOING_FLAGS_NOLOGFLUSH

    private readonly string _image;
    private readonly string _mount;
    private readonly string _filler;
    private readonly Lock _gate = new();

    /// <summary>Taken after <see cref="_gate"/>, which a thread that fills a frozen disk holds until it is thawed.</summary>
    private readonly object _power = new();
    private int _fills;
    private bool _isFrozen;

    public NodeDisk(string directory, string name)
    {
        _image = Path.Combine(directory, $"{name}.img");
        _mount = Path.Combine(directory, name);
        _filler = Path.Combine(_mount, "filler");
        using (var image = new FileStream(_image, FileMode.CreateNew)) image.SetLength(SizeBytes);
        SystemTool.Run("mkfs.ext4", "-q", "-m", "0", "-E", "lazy_itable_init=0,lazy_journal_init=0", _image);
        Directory.CreateDirectory(_mount);

        // The node must not reach the host's disk at this path while its own is unmounted.
        SystemTool.Run("mount", "-t", "tmpfs", "tmpfs", _mount);
        Mount();
    }

    public string DataDirectory => Path.Combine(_mount, "data");

    /// <summary>Takes what is free but so many bytes, until <see cref="Free"/> has been called as often.</summary>
    public void Fill(long leaveBytes)
    {
        lock (_gate)
        {
            if (_fills++ == 0) TakeAllBut(leaveBytes + OverheadBytes);
        }
    }

    public void Free()
    {
        lock (_gate)
            if (--_fills == 0) File.Delete(_filler);
    }

    /// <summary>Gives its space back. The filesystem stays, because faults may still end on it.</summary>
    public void Clear()
    {
        lock (_gate) Directory.Delete(DataDirectory, recursive: true);
    }

    /// <summary>Blocks writes and syncs until <see cref="Thaw"/>. Reads continue.</summary>
    public void Freeze()
    {
        lock (_power)
        {
            SystemTool.Run("fsfreeze", "--freeze", _mount);
            _isFrozen = true;
        }
    }

    public void Thaw()
    {
        lock (_power)
        {
            SystemTool.Run("fsfreeze", "--unfreeze", _mount);
            _isFrozen = false;
            Monitor.PulseAll(_power);
        }
    }

    /// <summary>Drops unsynced data, unless the kernel happens to have written it. No process may use the disk meanwhile.</summary>
    public void LosePower()
    {
        lock (_gate)
        {
            lock (_power)
            {
                while (_isFrozen) Monitor.Wait(_power);
                using (var any = File.OpenHandle(Path.Combine(_mount, "power"), FileMode.Create, FileAccess.Write))
                    if (Control(any, Shutdown, WithoutJournal) < 0)
                        throw new InvalidOperationException($"a filesystem cannot be shut down: {Marshal.GetLastPInvokeErrorMessage()}");
                Eventually.Holds(TryUnmount);
                Mount();
            }
        }
    }

    /// <summary>
    /// A process that another thread begins has all open files of this one, until it runs its own program. So the disk may be busy for a moment.
    /// </summary>
    private bool TryUnmount()
    {
        try
        {
            SystemTool.Run("umount", _mount);
            return true;
        }
        catch (InvalidOperationException)
        {
            return false;
        }
    }

    private void Mount() => SystemTool.Run("mount", "-o", "loop,discard", _image, _mount);

    private void TakeAllBut(long leaveBytes)
    {
        for (var tries = 0; tries < FillTries; tries++)
        {
            var bytes = new DriveInfo(_mount).AvailableFreeSpace - leaveBytes;
            if (bytes <= 0) return;
            try
            {
                File.OpenHandle(_filler, FileMode.Create, FileAccess.Write, preallocationSize: bytes).Dispose();
                return;
            }
            catch (IOException) when (tries + 1 < FillTries)
            {
                // The node has taken some of it meanwhile.
            }
        }
    }

    public void Dispose() => SystemTool.Run("umount", "-l", _mount);

    [LibraryImport("libc.so.6", EntryPoint = "ioctl", SetLastError = true)]
    private static partial int Control(SafeFileHandle file, nuint request, in uint argument);
}
