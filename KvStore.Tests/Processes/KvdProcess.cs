using System.Diagnostics;
using System.Globalization;
using System.Text;
using KvStore.Daemon.Config;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Harness;
using NUnit.Framework;

namespace KvStore.Tests.Processes;

/// <summary>One real kvd with a data directory and ports of its own.</summary>
internal sealed class KvdProcess : ITestProcess, IDisposable
{
    /// <summary>A long election timeout. A busy machine may starve a node for a second, and an election fails writes.</summary>
    public static readonly IReadOnlyDictionary<string, string> LongElectionTimeout =
        new Dictionary<string, string> { ["KVD_REPLICATION__TIMEOUT"] = "10s" };

    /// <summary>The status for a bug, and those of SIGILL, SIGTRAP, SIGABRT, SIGBUS, SIGFPE and SIGSEGV.</summary>
    private static readonly int[] s_crashStatuses = [1, 132, 133, 134, 135, 136, 139];

    private readonly IReadOnlyDictionary<string, string> _variables;
    private readonly StringBuilder _log = new();
    private Process? _process;
    private int _logOfEarlierStarts;
    private string? _earlierCrash;
    private string? _keptStatus;

    /// <param name="variables">Settings as KVD_SECTION__NAME. Each start reads them again.</param>
    public KvdProcess(string name, string directory, IReadOnlyDictionary<string, string>? variables = null)
    {
        Name = name;
        DataDirectory = Path.Combine(directory, name);
        _variables = variables ?? new Dictionary<string, string>();
        TestProcesses.Add(this);
    }

    public string Name { get; }

    public string DataDirectory { get; }

    public string LocalSocket => Path.Combine(DataDirectory, "kvd.sock");

    public int Port { get; init; } = KvdBinary.FreePort();

    public int HttpPort { get; } = KvdBinary.FreePort();

    public int? ApiPort { get; init; }

    public int? EtcdPort { get; init; }

    /// <summary>Whether the node sees the host's processors, and has WAL segments of the default size.</summary>
    public bool HasRealSizes { get; init; }

    public string Address { get; init; } = "127.0.0.1";

    /// <summary>Words in front of the command that run it on another host, under the same process id.</summary>
    public string[] CommandPrefix { get; init; } = [];

    public string Endpoint => $"{Address}:{Port}";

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

    public string? Crash => _process is { HasExited: true, ExitCode: var status } && s_crashStatuses.Contains(status)
        ? $"{Name} has crashed with status {status}."
        : _earlierCrash;

    private string LogOfThisStart => Log[_logOfEarlierStarts..];

    /// <summary>Starts the nodes at the same time, and waits until all of them listen.</summary>
    public static void Start(IEnumerable<KvdProcess> nodes)
    {
        var all = nodes.ToList();
        all.ForEach(node => node.Launch());
        all.ForEach(node => node.WaitUntilListening());
    }

    /// <summary>Returns the value of a metric from GET /metrics.</summary>
    public async Task<double> MetricAsync(string metric) => (await MetricsAsync(metric))[0];

    /// <summary>Returns metrics of one scrape. A name without labels stands for the sum of its series.</summary>
    public async Task<double[]> MetricsAsync(params string[] metrics)
    {
        using var http = new HttpClient();
        var lines = (await http.GetStringAsync(new Uri($"http://{Address}:{HttpPort}/metrics"))).Split('\n');
        return [.. metrics.Select(SumOf)];

        double SumOf(string metric)
        {
            var series = Array.FindAll(
                lines, line => line.StartsWith(metric, StringComparison.Ordinal) && line[metric.Length] is ' ' or '{');
            if (series.Length == 0) throw new InvalidOperationException($"{Name} does not export {metric}");
            return series.Sum(line => double.Parse(line.Split(' ')[^1], CultureInfo.InvariantCulture));
        }
    }

    /// <summary>Starts the node, and waits until it listens. A member has opened its store by then.</summary>
    public void Start(params string[] more)
    {
        Launch(more);
        WaitUntilListening();
    }

    /// <summary>Starts the process, and returns at once. It is for tests of a start that fails, or has not finished.</summary>
    public void Launch(params string[] more)
    {
        if (IsRunning) throw new InvalidOperationException($"{Name} is already running");
        string[] command =
        [
            .. CommandPrefix, Program, "run", "--data-dir", DataDirectory, "--listen", Endpoint, "--name", Name,
            .. Flag("--http", HttpPort), .. Flag("--api", ApiPort), .. Flag("--etcd", EtcdPort), .. more,
        ];
        var start = new ProcessStartInfo(command[0], command[1..])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        var number = int.TryParse(Name.AsSpan(1), out var inName) ? inName : 1;
        if (!HasRealSizes) start.Environment[HostSize.Variable] = $"{HostSize.Of(number).Processors}";

        // A node fills its first segments with zeros. Small segments make that cheap.
        if (!HasRealSizes) start.Environment[Settings.WalSegment.EnvironmentVariable] = "4MiB";

        // No test may depend on this machine's backups.
        start.Environment[Settings.Snapshots.EnvironmentVariable] = Settings.NoSnapshots;
        foreach (var (variable, value) in _variables) start.Environment[variable] = value;
        // An interrupted test run disposes of nothing.
        if (_process is null) AppDomain.CurrentDomain.ProcessExit += OnExit;
        else WaitForExit();
        _earlierCrash = Crash;
        _logOfEarlierStarts = Log.Length;
        _process = Process.Start(start)!;
        _process.OutputDataReceived += (_, line) => Append(line.Data);
        _process.ErrorDataReceived += (_, line) => Append(line.Data);
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    /// <summary>Waits until the process has exited and its log is complete. Returns the exit status.</summary>
    public int WaitForExit()
    {
        if (!_process!.WaitForExit(Eventually.Deadline)) throw new TimeoutException($"{Name} has not exited");
        _process.WaitForExit();
        CpuLedger.CollectChildren();
        return ExitCode;
    }

    public string Status()
    {
        if (_keptStatus is not null) return _keptStatus;
        if (!IsRunning) return _process is null ? "never started" : $"exited with status {ExitCode} at {Endpoint}";
        var status = Kvctl.Run(LocalSocket, "cluster", "status", "--timeout", "5s");
        return $"running at {Endpoint}\n{status.Out}{status.Error}";
    }

    /// <summary>Records the status before the disposal. NUnit knows only afterwards whether the test has failed.</summary>
    public void KeepStatus() => _keptStatus = Status();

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
        if (_process is not { HasExited: false } process) return;
        BackgroundProcess.Signal(process.Id, number);
        if (number == 9) process.WaitForExit();
        CpuLedger.CollectChildren();

        // The other threads keep running until the main thread has got a processor, and has taken the signal.
        if (number == BackgroundProcess.SigStop)
            Eventually.Holds(() => File.ReadAllText($"/proc/{process.Id}/stat").Contains(") T ", StringComparison.Ordinal));
    }

    /// <summary>Sends SIGTERM, and returns the exit code.</summary>
    public int Stop()
    {
        Signal(15);
        if (!_process!.WaitForExit(30_000))
        {
            Kill();
            throw new TimeoutException($"{Name} did not stop within 30 s of SIGTERM");
        }

        return WaitForExit();
    }

    public void Dispose()
    {
        KeepStatus();
        AppDomain.CurrentDomain.ProcessExit -= OnExit;
        Kill();
        _earlierCrash = Crash;

        // A wait on another thread may still be reading the process, so the finalizer releases it.
        _process = null;
    }

    private string[] Flag(string name, int? port) => port is null ? [] : [name, $"{Address}:{port}"];

    private void WaitUntilListening()
    {
        Eventually.Holds(() => Listens() || !IsRunning, what: $"{Name} listens");
        if (Listens()) return;
        throw new AssertionException($"{Name} has exited with status {WaitForExit()} during its start\n{LogOfThisStart}");

        bool Listens() => LogOfThisStart.Contains($"node {Name} listens on ", StringComparison.Ordinal);
    }

    private void OnExit(object? sender, EventArgs e) => Kill();

    private void Append(string? line)
    {
        if (line is null) return;
        lock (_log) _log.AppendLine(line);
    }
}
