using System.Globalization;
using KvStore.Tests.Chaos.Nodes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Etcd;

/// <summary>Patroni and its PostgreSQL server, on loopback ports. PostgreSQL refuses to run as root, so root runs both as the user postgres.</summary>
/// <param name="directory">The members of one cluster share it. All users may write to it.</param>
internal sealed class PatroniMember(string name, string directory) : IDisposable
{
    /// <summary>The shortest time to live of the leader key that Patroni accepts.</summary>
    public const int TtlSeconds = 20;

    private readonly int _port = KvdBinary.FreePort();
    private readonly int _apiPort = KvdBinary.FreePort();
    private BackgroundProcess? _patroni;

    public string Name => name;

    public string Log => _patroni?.Error ?? "";

    public bool IsPrimary => Query("select pg_is_in_recovery()") == "f";

    public bool IsStreaming => Query("select status from pg_stat_wal_receiver") == "streaming";

    public string ConfigFile => Path.Combine(directory, $"{name}.yml");

    private static string[] AsOwner => Environment.IsPrivilegedProcess ? ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"] : [];

    private static string Programs => Directory.GetDirectories("/usr/lib/postgresql").Max() + "/bin";

    public static void Require()
    {
        if (!SystemTool.Exists("patroni") || !Directory.Exists("/usr/lib/postgresql")) Assert.Ignore("patroni or postgresql is not installed");
    }

    /// <param name="store">The section "etcd3" of its configuration.</param>
    public static string Settings(string name, string directory, string store, int port, int apiPort) =>
        $$"""
            scope: main
            name: {{name}}
            {{store}}
            watchdog: { mode: "off" }
            restapi: { listen: "127.0.0.1:{{apiPort}}", connect_address: "127.0.0.1:{{apiPort}}" }
            bootstrap:
              initdb: [no-sync, data-checksums]
              dcs: { ttl: {{TtlSeconds}}, loop_wait: 2, retry_timeout: 9, postgresql: { use_pg_rewind: true } }
            postgresql:
              listen: "127.0.0.1:{{port}}"
              connect_address: "127.0.0.1:{{port}}"
              data_dir: {{directory}}/{{name}}
              pgpass: {{directory}}/{{name}}.pgpass
              bin_dir: {{Programs}}
              authentication: { superuser: { username: postgres, password: test }, replication: { username: replica, password: test } }
              pg_hba: [local all all trust, host all all 127.0.0.1/32 trust, host replication all 127.0.0.1/32 trust]
              basebackup: { checkpoint: fast }
              parameters: { unix_socket_directories: {{directory}}, shared_buffers: 16MB, fsync: "off" }
            """;

    /// <inheritdoc cref="Settings"/>
    public void Start(string store)
    {
        File.WriteAllText(ConfigFile, Settings(name, directory, store, _port, _apiPort));
        _patroni?.Dispose();
        _patroni = new BackgroundProcess(["env", $"--chdir={directory}", .. AsOwner, "patroni", ConfigFile]);
    }

    /// <summary>Runs patronictl, which must succeed.</summary>
    public void Order(params string[] words)
    {
        using var command = new BackgroundProcess(["patronictl", "-c", ConfigFile, .. words]);
        var result = command.End();
        result.ExitCode.ShouldBe(0, result.ToString());
    }

    /// <summary>Returns the answer's only value, or null if the server fails.</summary>
    public string? Query(string statement)
    {
        using var psql = new BackgroundProcess("PGCONNECT_TIMEOUT=2", $"{Programs}/psql", "-XAtc", statement, $"postgresql://postgres@127.0.0.1:{_port}");
        return psql.End() is { ExitCode: 0 } result ? result.Out.Trim() : null;
    }

    /// <summary>Ends Patroni as systemd does. In maintenance mode, PostgreSQL goes on.</summary>
    public void StopPatroni()
    {
        _patroni!.Signal(BackgroundProcess.SigTerm);
        Eventually.Holds(() => !_patroni.IsRunning);
    }

    /// <summary>Ends both as a power cut would, so the leader's lease is not revoked.</summary>
    public void Crash()
    {
        _patroni?.Signal(BackgroundProcess.SigKill);
        var pidFile = Path.Combine(directory, name, "postmaster.pid");
        if (!File.Exists(pidFile)) return;
        var server = int.Parse(File.ReadLines(pidFile).First(), CultureInfo.InvariantCulture);
        BackgroundProcess.Signal(server, BackgroundProcess.SigQuit);
        Eventually.Holds(() => !BackgroundProcess.IsAlive(server));
    }

    public void Dispose()
    {
        Crash();
        _patroni?.Dispose();
    }
}
