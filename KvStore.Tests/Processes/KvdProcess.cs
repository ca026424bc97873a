using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using NUnit.Framework;

namespace KvStore.Tests.Processes;

/// <summary>One real kvd with a data directory and ports of its own.</summary>
internal sealed class KvdProcess(string name, string directory, IReadOnlyDictionary<string, string> environment) : IDisposable
{
    /// <summary>The nodes that were started and are not disposed, with the id of their test.</summary>
    private static readonly ConcurrentDictionary<KvdProcess, string> Started = new();

    private readonly StringBuilder _log = new();
    private Process? _process;
    private int _logOfEarlierStarts;

    public string Name { get; } = name;

    public string DataDirectory { get; } = Path.Combine(directory, name);

    public string LocalSocket => Path.Combine(DataDirectory, "kvd.sock");

    public int Port { get; init; } = KvdBinary.FreePort();

    public int HttpPort { get; } = KvdBinary.FreePort();

    public int? ApiPort { get; init; }

    public int? EtcdPort { get; init; }

    public string Endpoint => $"127.0.0.1:{Port}";

    /// <summary>The executable that the next start runs.</summary>
    public string Program { get; set; } = KvdBinary.Path;

    public bool IsRunning => _process is { HasExited: false };

    public int Id => _process!.Id;

    public int ExitCode => _process!.ExitCode;

    /// <summary>Memory in use (VmRSS).</summary>
    public long ResidentBytes =>
        long.Parse(File.ReadLines($"/proc/{Id}/status").First(l => l.StartsWith("VmRSS:", StringComparison.Ordinal))
            .Split(' ', StringSplitOptions.RemoveEmptyEntries)[1]) << 10;

    public string Log
    {
        get
        {
            lock (_log) return _log.ToString();
        }
    }

    /// <summary>One line for each node of the current test: whether it runs, and the last line of its log.</summary>
    public static string DescribeAll() => string.Concat(
        from started in Started
        where started.Value == TestContext.CurrentContext.Test.ID
        let node = started.Key
        orderby node.Name
        select $"{node.Name} {(node.IsRunning ? "runs" : $"has exited with {node.ExitCode}")}: {node.Log.TrimEnd().Split('\n')[^1]}\n");

    /// <summary>Returns the value of a metric from GET /metrics.</summary>
    public async Task<double> MetricAsync(string metric)
    {
        using var http = new HttpClient();
        var text = await http.GetStringAsync(new Uri($"http://127.0.0.1:{HttpPort}/metrics"));
        var line = text.Split('\n').Single(l => l.StartsWith($"{metric} ", StringComparison.Ordinal));
        return double.Parse(line[(metric.Length + 1)..], CultureInfo.InvariantCulture);
    }

    public void Start(params string[] more)
    {
        string[] arguments =
        [
            "run", "--data-dir", DataDirectory, "--listen", Endpoint, "--name", Name,
            .. Flag("--http", HttpPort), .. Flag("--api", ApiPort), .. Flag("--etcd", EtcdPort), .. more,
        ];
        var start = new ProcessStartInfo(Program, arguments) { RedirectStandardOutput = true, RedirectStandardError = true };
        foreach (var (variable, value) in environment) start.Environment[variable] = value;
        // An interrupted test run disposes of nothing.
        if (_process is null) AppDomain.CurrentDomain.ProcessExit += OnExit;
        _logOfEarlierStarts = Log.Length;
        _process = Process.Start(start)!;
        Started[this] = TestContext.CurrentContext.Test.ID;
        _process.OutputDataReceived += (_, line) => Append(line.Data);
        _process.ErrorDataReceived += (_, line) => Append(line.Data);
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    /// <summary><see cref="Start"/> returns at once. Call this before a command that is not repeated.</summary>
    public void WaitUntilListening() =>
        KvdCluster.Within(60, () => Log[_logOfEarlierStarts..], log => log.Contains(" listens on ", StringComparison.Ordinal));

    /// <summary>Copies the data directory, except the socket and the lock file, which a process may hold.</summary>
    public void CopyDataTo(string directory)
    {
        foreach (var file in Directory.EnumerateFiles(DataDirectory, "*", SearchOption.AllDirectories)
            .Where(file => file != LocalSocket && Path.GetFileName(file) != "lock"))
        {
            var target = Path.Combine(directory, Path.GetRelativePath(DataDirectory, file));
            Directory.CreateDirectory(Path.GetDirectoryName(target)!);
            File.Copy(file, target);
        }
    }

    /// <summary>Sends SIGKILL, and waits for the exit.</summary>
    public void Kill() => Signal(9);

    public void Signal(int number)
    {
        if (_process is not { HasExited: false }) return;
        _ = kill(_process.Id, number);
        if (number == 9) _process.WaitForExit();
    }

    /// <summary>Sends SIGTERM, and returns the exit code.</summary>
    public int Stop()
    {
        Signal(15);
        if (!_process!.WaitForExit(30_000))
        {
            Kill();
            throw new TimeoutException($"{Name} did not stop within 30 s of SIGTERM\n{Log}");
        }

        return _process.ExitCode;
    }

    public void Dispose()
    {
        Started.TryRemove(this, out _);
        AppDomain.CurrentDomain.ProcessExit -= OnExit;
        Kill();
        _process?.Dispose();
    }

    private static string[] Flag(string name, int? port) => port is null ? [] : [name, $"127.0.0.1:{port}"];

    private void OnExit(object? sender, EventArgs e) => Kill();

    private void Append(string? line)
    {
        if (line is null) return;
        lock (_log) _log.AppendLine(line);
    }

    [DllImport("libc", SetLastError = true)]
    private static extern int kill(int pid, int signal);
}
