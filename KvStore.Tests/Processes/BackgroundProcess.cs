using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using KvStore.Tests.Harness;

namespace KvStore.Tests.Processes;

/// <summary>A process that runs beside a test, in a session of its own, so that it behaves the same whether or not the tests have a terminal.</summary>
internal sealed class BackgroundProcess : ITestProcess, IDisposable
{
    public const int SigHup = 1, SigInt = 2, SigQuit = 3, SigKill = 9, SigUsr1 = 10, SigTerm = 15, SigCont = 18, SigStop = 19;

    private readonly Process _process;
    private readonly StringBuilder _out = new();
    private readonly StringBuilder _error = new();
    private readonly Task _reading;
    private string? _lastStatus;

    /// <param name="words">NAME=VALUE for each variable, then the program and its arguments. The kvctl under test is first in PATH.</param>
    public BackgroundProcess(params string[] words)
    {
        // The test run may have inherited ignored signals, for example from a shell that started it in the background.
        var start = new ProcessStartInfo("setsid", ["env", "--default-signal", "LC_ALL=C", .. words])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        start.Environment["PATH"] = $"{Path.GetDirectoryName(KvdBinary.Ctl)}:{start.Environment["PATH"]}";
        _process = Process.Start(start)!;
        _reading = Task.WhenAll(Collect(_process.StandardOutput, _out), Collect(_process.StandardError, _error));
        Name = Path.GetFileName(words.First(word => !word.Contains('=')));
        TestProcesses.Add(this);
    }

    public string Name { get; }

    public string Log => $"stdout: {Out}\nstderr: {Error}";

    public int Id => _process.Id;

    public bool IsRunning => !_process.HasExited;

    public string Out => Text(_out);

    public string Error => Text(_error);

    public static BackgroundProcess Kvctl(string endpoints, params string[] arguments) =>
        new([.. Processes.Kvctl.At(endpoints), .. arguments]);

    /// <summary>A zombie does not count: a container may have no process that reaps orphans.</summary>
    public static bool IsAlive(int pid) => StateOf(pid) is not (null or 'Z' or 'X');

    public static char? StateOf(int pid)
    {
        try
        {
            return File.ReadAllText($"/proc/{pid}/stat").Split(") ")[^1][0];
        }
        catch (IOException)
        {
            return null;
        }
    }

    public static void Signal(int pid, int signal) => _ = kill(pid, signal);

    public void Signal(int signal) => Signal(Id, signal);

    public void Type(string text)
    {
        _process.StandardInput.Write(text);
        _process.StandardInput.Flush();
    }

    /// <summary>Waits until either output contains the text.</summary>
    public BackgroundProcess Prints(string text)
    {
        Eventually.Holds(
            () => (Out, Error),
            now => now.Out.Contains(text, StringComparison.Ordinal) || now.Error.Contains(text, StringComparison.Ordinal),
            what: $"{Name} prints '{text}'");
        return this;
    }

    /// <summary>Waits for the first line, and returns its numbers.</summary>
    public int[] Pids() => [.. Prints("\n").Out.Split('\n')[0].Split(' ').Select(pid => int.Parse(pid, CultureInfo.InvariantCulture))];

    /// <summary>Waits until the process has ended, and every process that shares its output.</summary>
    public ProcessResult End()
    {
        Eventually.Holds(() => Log, _ => _process.HasExited && _reading.IsCompleted, what: $"{Name} ends");
        return new ProcessResult(_process.ExitCode, Out, Error);
    }

    public string Status() => _lastStatus ?? (IsRunning ? "running" : $"exited with status {_process.ExitCode}");

    public void Kill()
    {
        if (_lastStatus is null) _process.Kill(entireProcessTree: true);
    }

    public void Dispose()
    {
        _lastStatus = Status();
        _process.Kill(entireProcessTree: true);
        _process.WaitForExit();
        CpuLedger.CollectChildren();
        _process.Dispose();
    }

    private static async Task Collect(StreamReader reader, StringBuilder text)
    {
        var buffer = new char[4096];
        while (await reader.ReadAsync(buffer).ConfigureAwait(false) is var count and > 0)
            lock (text) text.Append(buffer, 0, count);
    }

    private static string Text(StringBuilder text)
    {
        lock (text) return text.ToString();
    }

    [DllImport("libc")]
    private static extern int kill(int pid, int signal);
}
