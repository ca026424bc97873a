using KvStore.Bench.Load;
using KvStore.Bench.Processes;

namespace KvStore.Bench.Peers.Etcd;

/// <summary>Three etcd members with default durability: every member syncs its log before it acknowledges.</summary>
internal sealed class EtcdCluster(string dataParent, int firstPort, bool isSecured = false) : ServerCluster("etcd", dataParent, firstPort)
{
    public const string HttpPortFlag = "--listen-client-http-urls";

    public ServerCertificate? Certificate { get; private set; }

    /// <summary>Whether the JSON gateway has a port of its own, which makes gRPC over TLS faster.</summary>
    public bool HasHttpPort { get; init; }

    public override string Settings =>
        "three members, default durability: a put is acknowledged when a majority synced its log; "
        + "puts and linearizable gets at the leader";

    public override LoadOperation FillOperation => LoadOperation.StrongPut;

    public string LeaderUrl { get; private set; } = "";

    /// <summary>Addresses of gRPC and of the JSON gateway of the three members, `host:port`.</summary>
    public IReadOnlyList<string> ClientAddresses => [.. Enumerable.Range(0, Servers).Select(member => Address(member, 2 * member))];

    public IReadOnlyList<string> ClientUrls => [.. Enumerable.Range(0, Servers).Select(ClientUrl)];

    public override ILoadTarget CreateTarget(ConnectionDesign design) => new EtcdTarget(ClientUrls, design, Certificate);

    public override (string Program, string[] Arguments) CommandLineGet(string key) =>
        ("etcdctl", ["--endpoints", Address(0, 0), "get", key, "--print-value-only"]);

    protected override ServerProcess Launch(int server)
    {
        string name = NameOf(server);
        string everyone = string.Join(',', Enumerable.Range(0, Servers).Select(member => $"{NameOf(member)}={PeerUrl(member)}"));
        List<string> arguments =
        [
            "--name", name, "--data-dir", DirectoryOf(server), "--logger", "zap", "--log-level", "error",
            "--listen-client-urls", ClientUrl(server), "--advertise-client-urls", ClientUrl(server),
            "--listen-peer-urls", PeerUrl(server), "--initial-advertise-peer-urls", PeerUrl(server),
            "--initial-cluster", everyone, "--initial-cluster-state", "new", "--quota-backend-bytes", $"{8L << 30}",
        ];
        if (isSecured)
        {
            Certificate ??= ServerCertificate.CreateIn(Data);
            arguments.AddRange(["--cert-file", Certificate.Path, "--key-file", Certificate.KeyPath, "--peer-auto-tls"]);
        }
        if (HasHttpPort)
            arguments.AddRange([HttpPortFlag, Url(server, (2 * Servers) + server)]);
        return Start(server, ["etcd", .. arguments]);
    }

    protected override async Task<bool> IsReadyAsync(CancellationToken cancellation)
    {
        string? leader = await EtcdTarget.FindLeaderAsync(ClientUrls, Certificate, cancellation);
        LeaderUrl = leader ?? LeaderUrl;
        return leader is not null;
    }

    protected override string NameOf(int server) => $"e{server + 1}";

    private string ClientUrl(int member) => Url(member, 2 * member);

    private string PeerUrl(int member) => Url(member, (2 * member) + 1);

    private string Url(int member, int port) => (isSecured ? "https://" : "http://") + Address(member, port);
}
