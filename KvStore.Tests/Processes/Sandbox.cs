using System.Diagnostics;
using System.Runtime.InteropServices;
using KvStore.Tests.Chaos.Nodes;

namespace KvStore.Tests.Processes;

/// <summary>
/// Runs a verb of this program as the first process of new process, mount and network namespaces. Its processes, file
/// systems and interfaces end with it. Only one directory is left, which this process removes, or the next run does.
/// </summary>
internal sealed class Sandbox : IDisposable
{
    /// <summary>The exit status of a verb that this machine does not permit.</summary>
    public const int NotPermitted = 77;

    private const string InsideVariable = "KVD_SANDBOX_DIRECTORY";
    private const string LockName = "lock";

    private static readonly string[] s_namespaces = ["--net", "--mount", "--pid", "--kill-child=KILL", "--mount-proc"];

    private readonly string _verb;
    private readonly FileStream _lock;

    public Sandbox(string verb)
    {
        _verb = verb;
        Sweep($"kvd-{verb}-*");
        Folder = Directory.CreateTempSubdirectory($"kvd-{verb}-").FullName;
        _lock = Lock(Folder, FileMode.CreateNew);
        Directory.CreateDirectory(LogsIn(Folder));
    }

    /// <summary>The sandbox's folder if this process is inside, or null.</summary>
    public static string? Inside =>
        Environment.GetEnvironmentVariable(InsideVariable) is { Length: > 0 } folder ? folder : null;

    public string Folder { get; }

    /// <summary>Whether this process got SIGINT or SIGTERM during the run.</summary>
    public bool WasInterrupted { get; private set; }

    public static string LogsIn(string folder) => Path.Combine(folder, "logs");

    /// <summary>Returns why there can be no sandbox with these tools here, or null.</summary>
    public static string? BlockedReason(params string[] tools)
    {
        foreach (var tool in (string[])["setsid", "unshare", "ip", "mount", .. tools])
            if (!SystemTool.Exists(tool)) return $"{tool} is not installed";
        var trial = new ProcessRunner("unshare", [.. s_namespaces, "true"]).Run();
        return trial.ExitCode == 0 ? null : $"namespaces are not permitted (root is needed): {trial.Error.Trim()}";
    }

    /// <summary>Sets up the namespaces from inside.</summary>
    /// <returns>A token that is cancelled when the outer process is interrupted or killed.</returns>
    public static CancellationToken Enter()
    {
        // `ip netns` keeps its names here. It also hides the socket of a kvd that runs on the host.
        SystemTool.Run("mount", "-t", "tmpfs", "tmpfs", "/run");
        SystemTool.Run("ip", "link", "set", "lo", "up");
        var stop = new CancellationTokenSource();
        new Thread(AwaitEndOfInput) { IsBackground = true }.Start();
        return stop.Token;

        void AwaitEndOfInput()
        {
            Console.OpenStandardInput().CopyTo(Stream.Null);
            stop.Cancel();
        }
    }

    /// <summary>Runs the verb inside, and returns its exit status.</summary>
    public int Run(IEnumerable<string> arguments, TimeSpan killAfter)
    {
        var program = Environment.ProcessPath!;
        string[] self =
            Path.GetFileName(program) == "dotnet" ? [program, typeof(Sandbox).Assembly.Location] : [program];

        // In a session of their own, the nodes do not get the terminal's Ctrl-C.
        string[] command = ["--wait", "unshare", .. s_namespaces, "--", .. self, _verb, .. arguments];
        var start = new ProcessStartInfo("setsid", command) { RedirectStandardInput = true };
        start.Environment[InsideVariable] = Folder;
        using var process = Process.Start(start)!;

        // The end of its input tells the run to stop, also when this process is killed.
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);
        using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
        if (!process.WaitForExit(killAfter)) process.Kill(entireProcessTree: true);
        process.WaitForExit();
        return process.ExitCode;

        void Stop(PosixSignalContext signal)
        {
            signal.Cancel = WasInterrupted = true;
            process.StandardInput.Close();
        }
    }

    public void KeepLogs(string target)
    {
        Directory.CreateDirectory(target);
        foreach (var file in Directory.GetFiles(LogsIn(Folder)))
            File.Copy(file, Path.Combine(target, Path.GetFileName(file)), overwrite: true);
        Console.Error.WriteLine($"{_verb}: the logs are in {Path.GetFullPath(target)}");
    }

    public void Dispose()
    {
        using (_lock) Directory.Delete(Folder, recursive: true);
    }

    private static FileStream Lock(string folder, FileMode mode) =>
        new(Path.Combine(folder, LockName), mode, FileAccess.Write, FileShare.None);

    /// <summary>Removes the folders of runs that were killed. A live run holds its lock.</summary>
    private static void Sweep(string pattern)
    {
        foreach (var folder in Directory.GetDirectories(Path.GetTempPath(), pattern))
        {
            // A run that has just begun may have created its lock file, and not locked it yet.
            if (DateTime.UtcNow - Directory.GetLastWriteTimeUtc(folder) < TimeSpan.FromMinutes(1)) continue;
            try
            {
                using var abandoned = Lock(folder, FileMode.Open);
                Directory.Delete(folder, recursive: true);
            }
            catch (IOException)
            {
                // Locked, or not begun yet.
            }
        }
    }
}
