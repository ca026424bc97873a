using KvStore.Bench.Load;
using KvStore.Bench.Processes;

namespace KvStore.Bench.Emulation;

/// <summary>
/// ext4 on a loop device on the file of a <see cref="DiskEmulator"/>. So the journal, the page cache and read-ahead
/// are real, and no store is modified.
/// </summary>
internal sealed class EmulatedDisk : IDisposable
{
    public const string FuseDevice = "/dev/fuse";
    public const string LoopControl = "/dev/loop-control";

    private const nuint AddLoop = 0x4c80;
    private const nuint RemoveLoop = 0x4c81;
    private const int WhenUnused = 2;
    private const int DontNeed = 4;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(5);

    private int? _loop;

    /// <summary>Starts the emulator of a disk that <see cref="MountAsync"/> will mount at <paramref name="path"/>.</summary>
    public EmulatedDisk(string path)
    {
        Path = Directory.CreateDirectory(path).FullName;
        File.WriteAllBytes(Image, []);
        int fuse = Libc.Open(FuseDevice, Libc.ReadWrite | Libc.NonBlocking);
        string options = $"fd={fuse},rootmode=100600,user_id=0,group_id=0,max_read={Emulator.MaxRequestBytes}";
        Libc.Check(Libc.Mount("disk", Image, "fuse", 0, options), "mount a FUSE file");
        Process = new EmulatorProcess(DiskEmulator.Kind, fuse);
    }

    public string Path { get; }

    public EmulatorProcess Process { get; }

    private string Image => Path + ".image";

    public async Task MountAsync()
    {
        const string noLaterWrites = "nodiscard,lazy_itable_init=0,lazy_journal_init=1";
        await CommandRun.RequireAsync(["mkfs.ext4", "-qF", "-b4096", "-m0", "-N8192", "-E", noLaterWrites, Image]);

        // The device is a new one, because its settings change.
        _loop = Libc.Check(ControlLoops(AddLoop, -1), "add a loop device");
        string device = $"/dev/loop{_loop}";
        await CommandRun.RequireAsync(["losetup", "--direct-io=on", device, Image]);
        try
        {
            SetQueue("max_sectors_kb", Emulator.MaxRequestBytes >> 10);
            SetQueue("nr_requests", 64);
            SetQueue("read_ahead_kb", 128);
            Libc.Check(Libc.Mount(device, Path, "ext4", 0, ""), $"mount {device}");
        }
        finally
        {
            // The kernel defers this until the file system is unmounted.
            await CommandRun.RequireAsync(["losetup", "--detach", device]);
        }
    }

    public void Use(DiskSpeed speed) => Process.State.Speed = speed;

    public void Stall(double ms) => Process.State.StalledUntilMs = Monotonic.NowMs + ms;

    /// <summary>Removes its files from the page cache.</summary>
    public void DropCache()
    {
        foreach (string path in Directory.EnumerateFiles(Path, "*", SearchOption.AllDirectories))
        {
            // It may be a socket, or be gone.
            int file = Libc.OpenFile(path, Libc.CloseOnExec);
            if (file < 0)
                continue;
            _ = Libc.Advise(file, 0, 0, DontNeed);
            Libc.Close(file);
        }
    }

    public void Dispose()
    {
        Use(default);
        _ = Libc.Unmount(Path, WhenUnused);
        _ = Libc.Unmount(Image, WhenUnused);
        Process.WaitForExit(Patience);
        Process.Dispose();
        if (_loop is { } loop && !SpinWait.SpinUntil(() => ControlLoops(RemoveLoop, loop) >= 0, Patience))
            Console.Error.WriteLine($"/dev/loop{loop} is in use, and was not removed");
    }

    private static int ControlLoops(nuint request, int loop)
    {
        int control = Libc.Open(LoopControl, Libc.ReadWrite | Libc.CloseOnExec);
        int result = Libc.Control(control, request, loop);
        Libc.Close(control);
        return result;
    }

    private void SetQueue(string setting, int value) =>
        File.WriteAllText($"/sys/block/loop{_loop}/queue/{setting}", $"{value}");
}
