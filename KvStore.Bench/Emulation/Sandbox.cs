using System.Diagnostics;
using KvStore.Bench.Processes;

namespace KvStore.Bench.Emulation;

/// <summary>
/// Runs the benchmark again in new network, mount and PID namespaces. There it reaches only its own hosts, and the
/// kernel removes its servers, mounts and links however it ends. It has a session of its own, so that Ctrl-C does not
/// kill a disk that is still mounted. Instead it stops in order when the first process closes its input, or dies.
/// </summary>
internal static class Sandbox
{
    /// <summary>Holds the descriptor of the first mount namespace.</summary>
    private const string MountsVariable = "KVD_BENCH_FIRST_MOUNTS";

    /// <summary>The generator runs ahead of the servers, and the emulators ahead of both, so that they are on time.</summary>
    private const int GeneratorPriority = 10;

    public static bool IsInside => FirstMounts is not null;

    /// <summary>Words in front of a command that give it the usual priority.</summary>
    public static string[] UsualPriority => ["nice", $"-n{GeneratorPriority}"];

    /// <summary>An emulator stays outside the mounts. As their last user, it would wait for itself to serve them.</summary>
    public static string[] EmulatorCommand =>
        ["nice", "-n-5", "nsenter", $"--mount=/proc/self/fd/{FirstMounts}", .. Self, Emulator.Verb];

    private static string? FirstMounts => Environment.GetEnvironmentVariable(MountsVariable);

    private static string[] Self => Path.GetFileName(Environment.ProcessPath) == "dotnet"
        ? [Environment.ProcessPath!, typeof(Sandbox).Assembly.Location]
        : [Environment.ProcessPath!];

    /// <summary>Repeats this process's command inside, and returns its exit code.</summary>
    /// <exception cref="ServerStartException">This machine cannot emulate devices.</exception>
    public static async Task<int> RunAsync(CancellationToken cancellation)
    {
        CheckMachine();
        string[] command =
        [
            "nice", $"-n-{GeneratorPriority}", "unshare", "--net", "--pid", "--mount-proc", "--kill-child",
            .. Self, .. Environment.GetCommandLineArgs()[1..],
        ];
        var start = new ProcessStartInfo("setsid", command) { RedirectStandardInput = true };
        start.Environment[MountsVariable] = $"{Libc.Open("/proc/self/ns/mnt", 0)}";
        start.Environment["no_proxy"] = start.Environment["NO_PROXY"] = string.Join(',', EmulatedNetwork.ServerAddresses);

        // Each method is compiled once, at its first call, so a short warm-up is enough.
        start.Environment["DOTNET_TieredCompilation"] = "0";

        // Most windows allocate less than this, so no garbage collection pauses their generator.
        start.Environment["DOTNET_GCgen0size"] = $"{64 << 20:x}";

        // A killed process would leave the debugger's pipes in /tmp.
        start.Environment["DOTNET_EnableDiagnostics"] = "0";
        using Process inside = Process.Start(start) ?? throw new ServerStartException("unshare did not start");
        await using (cancellation.Register(inside.StandardInput.Close))
            await inside.WaitForExitAsync(CancellationToken.None);
        return inside.ExitCode;
    }

    /// <summary>Inside, returns a token that is also cancelled when the first process is interrupted or killed.</summary>
    public static CancellationToken WatchFirstProcess(CancellationToken cancellation)
    {
        var interrupted = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        new Thread(Watch) { IsBackground = true }.Start();
        return interrupted.Token;

        void Watch()
        {
            Console.OpenStandardInput().CopyTo(Stream.Null);
            interrupted.Cancel();
        }
    }

    private static void CheckMachine()
    {
        if (!Environment.IsPrivilegedProcess)
            throw new ServerStartException("only root can emulate disks and links: run this benchmark as root");
        CheckDevice(EmulatedDisk.FuseDevice, "fuse");
        CheckDevice(EmulatedDisk.LoopControl, "loop");
        CheckDevice(EmulatedNetwork.TunDevice, "tun");
        string[] folders = Environment.GetEnvironmentVariable("PATH")?.Split(':') ?? [];
        foreach (string program in (string[])["setsid", "unshare", "nsenter", "losetup", "mkfs.ext4", "ip"])
        {
            if (!folders.Any(folder => File.Exists(Path.Combine(folder, program))))
                throw new ServerStartException($"{program} is missing: install util-linux, e2fsprogs and iproute2");
        }
    }

    private static void CheckDevice(string path, string module)
    {
        string action = $"open {path}, which the emulation needs (try 'modprobe {module}', or a privileged container)";
        Libc.Close(Libc.Check(Libc.OpenFile(path, Libc.ReadWrite), action));
    }
}
