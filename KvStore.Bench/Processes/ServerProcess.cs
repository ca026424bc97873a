using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;

namespace KvStore.Bench.Processes;

/// <summary>
/// One server under measurement: a child process of ours, started with its output in a log file
/// and always ended by its own process id.
/// </summary>
internal sealed class ServerProcess : IAsyncDisposable
{
    private readonly Process _process;

    private ServerProcess(string name, Process process, string logPath)
    {
        Name = name;
        LogPath = logPath;
        _process = process;
    }

    public string Name { get; }

    public string LogPath { get; }

    public bool HasExited => _process.HasExited;

    /// <summary>CPU time of all its threads since its start, in seconds; the last known value is lost when it has exited (0).</summary>
    public double CpuSeconds => ProcessClock.CpuSeconds(_process.Id);

    /// <summary>How often its present threads were scheduled.</summary>
    public long Switches => Threads.Sum(thread => long.Parse(ReadProc($"task/{thread}/schedstat")?.Split(' ')[2] ?? "0", CultureInfo.InvariantCulture));

    /// <summary>Resident set in bytes (VmRSS); 0 when it has exited.</summary>
    public long ResidentBytes => ReadProcNumber("status", "VmRSS:") * 1024;

    /// <summary>The largest resident set since its start, in bytes; 0 when it has exited.</summary>
    public long PeakResidentBytes => ReadProcNumber("status", "VmHWM:") * 1024;

    /// <summary>Bytes that it has sent to the disk, without those of the file system's journal.</summary>
    public long DiskBytes => ReadProcNumber("io", "write_bytes:");

    /// <summary>Bytes that kvd's log writer has written, in whole pages. The zeros of new segments do not count.</summary>
    public long WalBytes =>
        Threads.Where(thread => ReadProc($"task/{thread}/comm") == "wal\n").Sum(thread => ReadProcNumber($"task/{thread}/io", "wchar:"));

    private IEnumerable<string?> Threads => HasExited ? [] : Directory.EnumerateDirectories($"/proc/{_process.Id}/task").Select(Path.GetFileName);

    /// <summary>
    /// Starts <paramref name="program"/>; its standard output and error are appended to
    /// <paramref name="logPath"/> by the kernel. (A pipe through this process would be generator
    /// work, and would break the server when this process dies.)
    /// </summary>
    public static ServerProcess Start(string name, string program, IEnumerable<string> arguments, string logPath)
    {
        // The shell replaces itself by the program, so the process id is the server's own.
        string[] shell = ["-c", "log=$1; shift; exec \"$@\" </dev/null >>\"$log\" 2>&1", "sh", logPath, program, .. arguments];
        var start = new ProcessStartInfo("/bin/sh", shell) { UseShellExecute = false };
        Process process = Process.Start(start) ?? throw new InvalidOperationException($"{program} did not start");
        return new ServerProcess(name, process, logPath);
    }

    /// <summary>CPU time in seconds of its present threads whose names begin with <paramref name="prefix"/>.</summary>
    public double CpuSecondsOf(string prefix) => Threads
        .Where(thread => ReadProc($"task/{thread}/comm")?.StartsWith(prefix, StringComparison.Ordinal) == true)
        .Sum(thread => long.Parse(ReadProc($"task/{thread}/schedstat")?.Split(' ')[0] ?? "0", CultureInfo.InvariantCulture) / 1e9);

    /// <summary>kill -9: what a crash looks like to the others.</summary>
    public async Task KillAsync()
    {
        if (!_process.HasExited)
            _process.Kill();
        await _process.WaitForExitAsync();
    }

    /// <summary>SIGTERM, then waits for the clean end; kill -9 if it takes longer than <paramref name="timeout"/>.</summary>
    public async Task TerminateAsync(TimeSpan timeout)
    {
        if (!_process.HasExited)
            _process.Signal(PosixSignal.SIGTERM);
        using var deadline = new CancellationTokenSource(timeout);
        try
        {
            await _process.WaitForExitAsync(deadline.Token);
        }
        catch (OperationCanceledException)
        {
            await KillAsync();
        }
    }

    public async ValueTask DisposeAsync()
    {
        await KillAsync();
        _process.Dispose();
    }

    /// <summary>The last lines of its log, for a message that says why it is not there.</summary>
    public string LogTail() => File.Exists(LogPath) ? string.Join('\n', File.ReadLines(LogPath).TakeLast(5)) : "(no log)";

    private long ReadProcNumber(string file, string label)
    {
        string? line = ReadProc(file)?.Split('\n').FirstOrDefault(text => text.StartsWith(label, StringComparison.Ordinal));
        return line is null ? 0 : long.Parse(line[label.Length..].Replace("kB", "", StringComparison.Ordinal), CultureInfo.InvariantCulture);
    }

    private string? ReadProc(string file)
    {
        try
        {
            return File.ReadAllText($"/proc/{_process.Id}/{file}");
        }
        catch (IOException)
        {
            return null;
        }
    }
}
