using KvStore.Tests.Processes;

namespace KvStore.Tests.Qualification.Clients;

/// <summary>One process of each kind that stays connected: watchers, services, a lock's holder and its rival.</summary>
internal sealed class LongLivedClients : IDisposable
{
    public const string Setting = "{app}/env/V";

    private const string LockKey = "{one}/lock";

    private static readonly string[] s_lock = ["kvctl", "lock", LockKey, "--", "sh", "-c", "echo held; exec sleep 30d"];

    private static readonly Dictionary<string, string[]> s_commands = new()
    {
        ["watch"] = ["kvctl", "watch", "ttl/"],
        ["lock-1"] = s_lock,
        ["lock-2"] = s_lock,
        ["register"] = ["kvctl", "register", "web/kvctl", "up", "--", "sleep", "30d"],
        ["exec"] =
            ["kvctl", "exec", "--env", "{app}/env/", "--restart-on-change", "--", "sh", "-c", "echo $V; exec sleep 30d"],
        ["python"] = ClientAccess.Python("Clients/follower.py"),
        ["etcdctl"] = ["etcdctl", "watch", "--prefix", "/e/"],
    };

    private readonly KvdCluster _cluster;
    private readonly Dictionary<string, BackgroundProcess> _processes;
    private int _changes;

    public LongLivedClients(KvdCluster cluster, ClientAccess access)
    {
        (_cluster, Access) = (cluster.With(Setting, Value), access);
        Eventually.Holds(() => access.Run("etcdctl", "put", "/e/value", Value), put => put.ExitCode == 0);
        _processes = s_commands.Keys.ToDictionary(name => name, Start);
    }

    public ClientAccess Access { get; }

    public IReadOnlyDictionary<string, BackgroundProcess> Processes => _processes;

    /// <summary>The current value of <see cref="Setting"/>.</summary>
    public string Value => $"value-{_changes}.";

    /// <summary>Changes what the clients watch, and checks that all of them do their jobs.</summary>
    /// <param name="afterOutage">Whether to restart the clients that an outage may end, as systemd would.</param>
    public bool Check(Checks checks, string when, bool afterOutage = false)
    {
        _changes++;
        _cluster.With(Setting, Value).With("ttl/value", Value);
        return checks.Await($"{when}: all long-lived clients work", Attempt, problems => problems.Length == 0);

        string Attempt()
        {
            if (afterOutage) RestartEnded();

            // etcdctl does not say when its watch has begun, and shows no earlier values.
            Access.Run("etcdctl", "put", "/e/value", Value);
            return string.Join('\n', Problems());
        }
    }

    public void Dispose()
    {
        foreach (var process in _processes.Values) process.Dispose();
    }

    /// <summary>
    /// kvctl collects its garbage after each MiB here. The default follows the processor's cache, and can be so large
    /// that a quiet client grows for hours without a leak.
    /// </summary>
    private BackgroundProcess Start(string name) =>
        Access.Start(["DOTNET_GCgen0size=100000", "DOTNET_GCgen0MaxBudget=100000", .. s_commands[name]]);

    /// <summary>A holder ends when it loses its lock, and etcdctl when its node has no leader.</summary>
    private void RestartEnded()
    {
        const int lockLost = 11;
        foreach (var name in (string[])["lock-1", "lock-2", "etcdctl"])
        {
            var process = _processes[name];
            if (process.IsRunning || (name != "etcdctl" && process.End().ExitCode != lockLost)) continue;
            process.Dispose();
            _processes[name] = Start(name);
        }
    }

    private IEnumerable<string> Problems()
    {
        foreach (var name in (string[])["watch", "exec", "python", "etcdctl"])
            if (!_processes[name].Out.Contains(Value)) yield return $"{name} has not printed {Value}";
        foreach (var key in (string[])["web/kvctl", "web/python", LockKey])
            if (_cluster.Operate("get", key, "--quorum") is { ExitCode: not 0 } get) yield return $"{key}: {get.Error}";
        if (_processes["lock-1"].Out + _processes["lock-2"].Out != "held\n")
            yield return "the lock has no single holder";
        foreach (var (name, process) in _processes)
            if (!process.IsRunning) yield return $"{name} has {process.Status()}: {process.Error}";
    }
}
