using System.Globalization;
using System.Net;
using KvStore.Bench.Load;
using KvStore.Bench.Processes;

namespace KvStore.Bench.Peers.Redis;

/// <summary>A Redis primary (server 0) with two replicas, every one with `appendfsync always`.</summary>
/// <param name="name">"redis" or "valkey", which also begins the names of the programs.</param>
internal sealed class RedisCluster(string name, string dataParent, int firstPort, bool isSecured = false)
    : ServerCluster(name, dataParent, firstPort)
{
    private ServerCertificate? _certificate;

    public override string Settings =>
        "primary and two replicas, appendonly yes, appendfsync always on all three, no RDB; SET is acknowledged after the "
        + "primary's fsync, WAIT 1 after one replica received it (not after that replica's fsync); GET at the primary";

    public override LoadOperation FillOperation => LoadOperation.FastPut;

    public string Primary => Address(0, 0);

    public override ILoadTarget CreateTarget(ConnectionDesign design) =>
        new RedisTarget(IPEndPoint.Parse(Primary), design, _certificate);

    public override (string Program, string[] Arguments) CommandLineGet(string key) =>
        ($"{Name}-cli", [.. ToolArguments(), "get", key]);

    protected override ServerProcess Launch(int server)
    {
        string directory = DirectoryOf(server);
        Directory.CreateDirectory(directory);
        // Without a delay the replicas' first synchronisation starts at once instead of after 5 s.
        List<string> arguments =
        [
            "--port", isSecured ? "0" : Port(server), "--bind", HostOf(server), "--dir", directory, "--daemonize", "no",
            "--appendonly", "yes", "--appendfsync", "always", "--save", "", "--repl-diskless-sync-delay", "0",
        ];
        if (isSecured)
        {
            _certificate ??= ServerCertificate.CreateIn(Data);
            arguments.AddRange(["--tls-port", Port(server), "--tls-replication", "yes", "--tls-auth-clients", "no"]);
            arguments.AddRange(["--tls-cert-file", _certificate.Path, "--tls-key-file", _certificate.KeyPath, "--tls-ca-cert-file", _certificate.Path]);
        }
        if (server > 0)
            arguments.AddRange(["--replicaof", $"{HostOf(0)} {Port(0)}"]);
        if (Hosts is not null)
            arguments.AddRange(["--protected-mode", "no"]);
        return Start(server, [$"{Name}-server", .. arguments]);
    }

    protected override string NameOf(int server) => $"r{server + 1}";

    protected override async Task<bool> IsReadyAsync(CancellationToken cancellation)
    {
        CommandRun info = await CommandRun.RunAsync(
            $"{Name}-cli", [.. ToolArguments(), "info", "replication"], cancellation);
        return info.Output.Split("state=online").Length == Servers;
    }

    private string[] ToolArguments() => _certificate is null
        ? ["-h", HostOf(0), "-p", Port(0)]
        : ["-h", HostOf(0), "-p", Port(0), "--tls", "--cacert", _certificate.Path];

    private string Port(int server) => (FirstPort + server).ToString(CultureInfo.InvariantCulture);
}
