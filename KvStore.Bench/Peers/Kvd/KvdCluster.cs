using System.Globalization;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Etcd;
using KvStore.Bench.Processes;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Bench.Peers.Kvd;

/// <summary>kvd processes of the native binary, initialised as one cluster at the first start. A fourth may join and leave a cluster of three.</summary>
internal sealed class KvdCluster(KvdBinary binary, string dataParent, int firstPort, int partitions, int size = ServerCluster.Servers, string name = "kvd")
    : ServerCluster(name, dataParent, firstPort)
{
    public const string BaselineName = "baseline";

    /// <summary>A cluster of this name has etcd listeners, and gets its load through them. It has neither TLS nor the HTTP API, and no node joins it.</summary>
    public const string EtcdName = "kvd-etcd";

    public const string TokenName = "kvd-bench";

    private const int FourthNode = Servers;

    private static readonly HttpClient Http = new() { Timeout = TimeSpan.FromSeconds(2) };

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    private bool _initialised;
    private X509Certificate2? _authority;

    public override string Settings => $"{size} nodes, {partitions} partitions, defaults: " + (StandsInForEtcd
        ? "a put is acknowledged after a majority's fdatasync; puts and linearizable gets over gRPC, at the primary of etcd's keys"
        : "fast is acknowledged after the primary's fdatasync, strong after a majority's; gets at the primaries");

    public override int Size => size;

    public override LoadOperation FillOperation => StandsInForEtcd ? LoadOperation.StrongPut : LoadOperation.FastPut;

    /// <summary>Client addresses of the nodes, `host:port`.</summary>
    public IReadOnlyList<string> Endpoints => [.. Enumerable.Range(0, size).Select(Endpoint)];

    /// <summary>With more than one, the nodes form so many separate open clusters of equal size, among which the clients split their keys.</summary>
    public int Clusters { get; init; } = 1;

    /// <summary>Whether the first start waits for balanced primaries, which may take ten seconds.</summary>
    public required bool StartsBalanced { get; init; }

    /// <summary>Whether the cluster requires TLS and a token.</summary>
    public bool IsSecured { get; init; }

    /// <summary>The clients' token, once a secured cluster has started.</summary>
    public Credentials? Credentials { get; private set; }

    /// <summary>The same token, with the addresses.</summary>
    public string ConnectionString { get; private set; } = "";

    /// <summary>The directory that holds the data directories of all nodes.</summary>
    public string DataPath => Data.Path;

    /// <summary>Returns the words in front of a node's command, for later starts. They must not change its process id.</summary>
    public Func<int, string[]> CommandPrefix { get; set; } = static _ => [];

    /// <summary>Whether the nodes serve the HTTP API.</summary>
    public bool HasApi { get; init; }

    /// <summary>Addresses of the HTTP API of the three nodes, `host:port`.</summary>
    public IReadOnlyList<string> ApiAddresses => [.. Enumerable.Range(0, Servers).Select(ApiAddress)];

    /// <summary>Whether the nodes serve etcd's API. Such a cluster has no ports left for the HTTP API or a fourth node.</summary>
    public bool HasEtcdListener { get; init; } = name == EtcdName;

    public IReadOnlyList<string> EtcdUrls => [.. Enumerable.Range(0, size).Select(server => $"http://{EtcdAddress(server)}")];

    private KvClientOptions ClientOptions => new()
    {
        Endpoints = Endpoints,
        Credentials = Credentials,
        InlineCompletions = true,
        Name = "kvd-bench",
        Timeout = Patience,
        ConnectTimeout = Patience,
    };

    private bool StandsInForEtcd => Name == EtcdName;

    /// <summary>The servers of each cluster. The first one bootstraps it.</summary>
    private IEnumerable<int[]> Groups => Enumerable.Range(0, size).Chunk(size / Clusters);

    public override ILoadTarget CreateTarget(ConnectionDesign design) =>
        StandsInForEtcd ? new EtcdTarget(EtcdUrls, design, certificate: null)
        : Clusters == 1 ? new KvdTarget(Endpoints, design, Credentials)
        : new SplitTarget([.. Groups.Select(group => new KvdTarget([.. group.Select(Endpoint)], design))]);

    public override Task<double> CountSyncsAsync(CancellationToken cancellation) => SumMetricAsync("kvd_wal_fsync_duration_seconds_count", cancellation);

    /// <summary>The sum of a metric without labels over all nodes that run.</summary>
    public async Task<double> SumMetricAsync(string metric, CancellationToken cancellation)
    {
        double sum = 0;
        foreach (int server in Enumerable.Range(0, size).Where(IsRunning))
        {
            string[] lines = (await Http.GetStringAsync(new Uri($"http://{HttpAddress(server)}/metrics"), cancellation)).Split('\n');
            sum += double.Parse(lines.Single(line => line.StartsWith(metric + " ", StringComparison.Ordinal))[metric.Length..], CultureInfo.InvariantCulture);
        }
        return sum;
    }

    public override (string Program, string[] Arguments) CommandLineGet(string key) => CommandLine("get", StandsInForEtcd ? "{etcd}" + key : key);

    /// <summary>Program and arguments of a kvctl command for this cluster.</summary>
    public (string Program, string[] Arguments) CommandLine(params string[] command) => (binary.ControlPath, ["--endpoints", Endpoint(0), .. command]);

    /// <summary>A new client, whose continuations must not block. Its timeouts are long, because thousands of them may share this process.</summary>
    public Task<KvClient> ConnectAsync(CancellationToken cancellation) => KvClient.ConnectAsync(ClientOptions, cancellation);

    /// <summary>A new client whose writes are manual changes, like those of `kvctl put`.</summary>
    public Task<KvClient> ConnectManualAsync(CancellationToken cancellation) =>
        KvClient.ConnectAsync(ClientOptions with { WriteOrigin = WriteOrigin.Manual() }, cancellation);

    /// <summary>Trusts the authority that has issued the certificates of a secured cluster's listeners.</summary>
    public SslClientAuthenticationOptions ListenerTls() => new()
    {
        CertificateChainPolicy = new()
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            CustomTrustStore = { _authority! },
            RevocationMode = X509RevocationMode.NoCheck,
        },
    };

    /// <summary>Waits until <see cref="Primaries.AreBalanced"/>.</summary>
    public async Task WaitForBalanceAsync(CancellationToken cancellation)
    {
        foreach (int[] group in Groups)
        {
            KvClientOptions options = ClientOptions with { Endpoints = [.. group.Select(Endpoint)] };
            await using KvClient client = await KvClient.ConnectAsync(options, cancellation);
            await WaitUntilAsync(
                async stop => Primaries.AreBalanced(await client.Admin.TopologyAsync(cancellation: stop)),
                cancellation);
        }
    }

    /// <summary>Gives each node a zone of its own, and waits until this server leads all partitions.</summary>
    public async Task PreferZoneOfAsync(int server, CancellationToken cancellation)
    {
        IEnumerable<string> zones = Enumerable.Range(0, size).Select(node => $"--zone={NameOf(node)}=site{node}");
        await OrderAsync(server, cancellation, ["rebalance", .. zones, $"--prefer-zone=site{server}"]);
        await WaitForBalanceAsync(cancellation);
    }

    public override async Task StartAsync(CancellationToken cancellation)
    {
        bool isNew = !_initialised;
        await base.StartAsync(cancellation);
        if (isNew && StartsBalanced)
            await WaitForBalanceAsync(cancellation);
    }

    /// <summary>A fourth node joins. Data moves to it when this returns.</summary>
    public async Task<ServerProcess> JoinAsync(CancellationToken cancellation)
    {
        ServerProcess process = Add(FourthNode);
        await WaitUntilAsync(stop => AnswersAsync(FourthNode, "/livez", stop), cancellation);
        string invitation = InvitationIn(await OrderAsync(0, cancellation, "invite"));
        await RunAsync(FourthNode, ["cluster", "join", "--detach"], cancellation, invitation);
        return process;
    }

    /// <summary>Kills the last node, and waits until the others lead its partitions.</summary>
    public async Task FailOverAsync(CancellationToken cancellation)
    {
        await KillAsync(size - 1);
        await WaitUntilAsync(stop => HasHealthAsync(0, "degraded", stop), cancellation);
    }

    /// <summary>The fourth node begins to leave.</summary>
    public Task LeaveAsync(CancellationToken cancellation) => OrderAsync(0, cancellation, "leave", NameOf(FourthNode), "--detach");

    /// <summary>The fourth node has left, and may come again as a new one.</summary>
    public async Task ForgetNewcomerAsync()
    {
        await KillAsync(FourthNode);
        Directory.Delete(DirectoryOf(FourthNode), recursive: true);
    }

    /// <summary>Bytes of the fourth node's tables.</summary>
    public long NewcomerBytes()
    {
        var store = new DirectoryInfo(Path.Combine(DirectoryOf(FourthNode), "store"));
        return store.Exists ? store.EnumerateFiles("*.sst*").Sum(static file => file.Exists ? file.Length : 0) : 0;
    }

    /// <summary>Bytes of the files in a folder of the data directory, on the node where that is most.</summary>
    public long LargestBytesOf(string folder) => Enumerable.Range(0, size).Max(server => new DirectoryInfo(Path.Combine(DirectoryOf(server), folder))
        .EnumerateFiles("*", SearchOption.AllDirectories).Sum(static file => file.Exists ? file.Length : 0));

    protected override ServerProcess Launch(int server)
    {
        string node = NameOf(server);
        string[] command =
        [
            .. CommandPrefix(server), binary.ServerPath,
            "run", "--data-dir", DirectoryOf(server), "--listen", Endpoint(server), "--http", HttpAddress(server), "--name", node,
            .. HasEtcdListener ? ["--etcd", EtcdAddress(server)] : Array.Empty<string>(),
        ];
        return Start(server, HasApi ? [.. command, "--api", ApiAddress(server)] : command);
    }

    protected override async Task<bool> IsReadyAsync(CancellationToken cancellation)
    {
        if (!_initialised)
        {
            if (!await AllAnswerAsync("/livez", cancellation))
                return false;
            await InitialiseAsync(cancellation);
            _initialised = true;
        }
        foreach (int[] group in Groups)
        {
            if (!await HasHealthAsync(group[0], "healthy", cancellation))
                return false;
        }
        return await AllAnswerAsync("/readyz", cancellation) && (!IsSecured || await AllKnowTokenAsync(cancellation))
            && (!HasEtcdListener || await EtcdTarget.FindLeaderAsync(EtcdUrls, pinned: null, cancellation) is not null);
    }

    /// <summary>The first node bootstraps the cluster, and the others join.</summary>
    private async Task InitialiseAsync(CancellationToken cancellation)
    {
        foreach (int[] group in Groups)
        {
            string[] init = ["init", "--size", $"{group.Length}", "--partitions", $"{partitions}"];
            string invitation = InvitationIn(await OrderAsync(group[0], cancellation, IsSecured ? [.. init, "--secured"] : init));
            foreach (int server in group.Skip(1))
                await RunAsync(server, ["cluster", "join"], cancellation, invitation);
        }
    }

    /// <summary>Creates the clients' token at the first call. The other nodes learn of it a moment later.</summary>
    private async Task<bool> AllKnowTokenAsync(CancellationToken cancellation)
    {
        if (Credentials is null)
        {
            // The last release is measured too, and its 'token create' has no --all-keys.
            string[] create = ["token", "create", TokenName, "--prefix", $"{TokenName}/"];
            using var created = JsonDocument.Parse(await RunAsync(0, create, cancellation));
            await RunAsync(0, ["token", "update", TokenName, "--all-keys"], cancellation);
            ConnectionString = created.RootElement.GetProperty("connect").GetString()!;
            Credentials = KvClientOptions.Parse(ConnectionString).Credentials;
        }
        if (HasEtcdListener && _authority is null)
        {
            string[] command = ["--endpoints", LocalSocket(0), "cluster", "ca"];
            CommandRun printed = await CommandRun.RunAsync(binary.ControlPath, command, cancellation);
            _authority = X509Certificate2.CreateFromPem(printed.Output);
        }
        for (int server = 0; server < size; server++)
        {
            if (!(await RunAsync(server, ["token", "list"], cancellation)).Contains(TokenName, StringComparison.Ordinal))
                return false;
        }
        return true;
    }

    private static string InvitationIn(string reply)
    {
        using var document = JsonDocument.Parse(reply);
        return document.RootElement.GetProperty("invitation").GetString()!;
    }

    private Task<string> OrderAsync(int server, CancellationToken cancellation, params string[] order) => RunAsync(server, ["cluster", .. order], cancellation);

    /// <summary>Runs kvctl through the node's local socket.</summary>
    private async Task<string> RunAsync(
        int server, string[] command, CancellationToken cancellation, string? input = null)
    {
        string[] arguments = ["--endpoints", LocalSocket(server), "--json", .. command];
        CommandRun run = await CommandRun.RunAsync(binary.ControlPath, arguments, cancellation, input);
        return run.ExitCode == 0
            ? run.Output
            : throw new ServerStartException($"kvctl {command[0]} {command[1]} failed with {run.ExitCode}: {run.Output}{run.Errors}");
    }

    private async Task<bool> AllAnswerAsync(string path, CancellationToken cancellation)
    {
        for (int server = 0; server < size; server++)
        {
            if (!await AnswersAsync(server, path, cancellation))
                return false;
        }
        return true;
    }

    private async Task<bool> AnswersAsync(int server, string path, CancellationToken cancellation)
    {
        try
        {
            using HttpResponseMessage response = await Http.GetAsync(new Uri($"http://{HttpAddress(server)}{path}"), cancellation);
            return response.IsSuccessStatusCode;
        }
        catch (Exception error) when (error is HttpRequestException or TaskCanceledException && !cancellation.IsCancellationRequested)
        {
            return false;
        }
    }

    /// <summary>Every partition has a primary, and the status (kvd.status/1) has this health.</summary>
    private async Task<bool> HasHealthAsync(int server, string health, CancellationToken cancellation)
    {
        const int notHealthy = 10;
        CommandRun status = await CommandRun.RunAsync(binary.ControlPath, ["--endpoints", LocalSocket(server), "--json", "cluster", "status"], cancellation);
        if (status.ExitCode is not (0 or notHealthy))
            return false;
        using var document = JsonDocument.Parse(status.Output);
        return document.RootElement.TryGetProperty("health", out JsonElement word) && word.GetString() == health
            && document.RootElement.GetProperty("without_primary").GetInt32() == 0;
    }

    protected override string NameOf(int server) => $"n{server + 1}";

    private string LocalSocket(int server) => Path.Combine(DirectoryOf(server), "kvd.sock");

    private string Endpoint(int server) => Address(server, 2 * server);

    private string HttpAddress(int server) => Address(server, (2 * server) + 1);

    private string EtcdAddress(int server) => Address(server, (2 * size) + server);

    /// <summary>Four nodes leave only two of the cluster's ports, so the API has one port, and a loopback address for each node.</summary>
    private string ApiAddress(int server) => FormattableString.Invariant($"127.0.0.{server + 1}:{FirstPort + (2 * (FourthNode + 1))}");
}
