using System.Globalization;
using System.Text.RegularExpressions;

namespace KvStore.Tests.Docs;

/// <summary>The figures of the performance page and the README, from the committed results.</summary>
internal static class PerformancePage
{
    private const string Failover = "kvd: gap in strong puts after kill -9";

    private static readonly BenchResults Basics = BenchResults.Of("basics");
    private static readonly BenchResults Peers = BenchResults.Of("peers");
    private static readonly BenchResults Growth = BenchResults.Of("growth");
    private static readonly BenchResults Http = BenchResults.Of("http");
    private static readonly BenchResults Etcd = BenchResults.Of("etcd");
    private static readonly BenchResults Workloads = BenchResults.Of("workloads");
    private static readonly BenchResults Sizes = BenchResults.Of("sizes");
    private static readonly BenchResults Fleets = BenchResults.Of("coordination");
    private static readonly BenchResults Services = BenchResults.Of("services");
    private static readonly BenchResults Rollouts = BenchResults.Of("rollout");

    private static string TeamCost => Cell(Sizes.Figure("strong put, 9 nodes: CPU over three clusters"), "×");

    public static string Block(string name) => name switch
    {
        "origins" => Table(
            ["results", "kvd", "machine", "other stores"],
            [.. BenchResults.Origins.GroupBy(origin => string.Join('\t', origin[1..])).Select(OriginRow)]),
        "headline" => Table(
            ["", "kvd", "etcd", "Redis"],
            [
                .. HardwareTables.Headline,
                FleetRow("handoffs of a lock among 20 clients", "20 contenders hold a lock for 1 ms: handoffs"),
                FleetRow("time until 100 watchers have a change", "100 watchers of 10 keys: delay of a change"),
            ]),
        "latency" => HardwareTables.Latency,
        "fast" => HardwareTables.FastWrites,
        "overload" => HardwareTables.Overload,
        "disks" => HardwareTables.BadDisks,
        "background" => HardwareTables.Background,
        "trips" => HardwareTables.RoundTrips,
        "calibration" => HardwareTables.Calibration,
        "fleets" => FleetTable.Of(Fleets),
        "services" => Table(
            ["nodes", "idle cluster", "with 1,000 watches", "with their reports"], ServicesRow(3), ServicesRow(9)),
        "rollouts" => Table(
            ["one turn", "10 instances", "100 instances"],
            RolloutRow("CPU time of the nodes", "CPU time of the nodes for a turn"),
            RolloutRow("time beyond the trial", "time of a turn beyond its trial")),
        "failover" => Table(["", "time"], FailoverRow("median"), FailoverRow("worst")),
        "ratios" => Table(
            ["kvd", "other store", "1 client", "64 clients", "64 clients, TLS"],
            RatioRow("strong put", "etcd put"),
            RatioRow("quorum get", "etcd linearizable get"),
            RatioRow("strong put", "Redis SET + WAIT 1"),
            RatioRow("fast put", "Redis SET"),
            RatioRow("local get", "Redis GET"),
            RatioRow("strong put", "Valkey SET + WAIT 1"),
            RatioRow("fast put", "Valkey SET"),
            RatioRow("local get", "Valkey GET")),
        "operations" => Table(
            ["request", "per second", "median latency", "p99 latency", "CPU"],
            OperationRow("strong put"),
            OperationRow("fast put"),
            OperationRow("quorum get"),
            OperationRow("local get")),
        "workloads" => WorkloadsTable(),
        "cliffs" => Table(
            ["store", "operation", "time", "compared with", "ratio"],
            [.. WorkloadsLike("^(kvd|etcd) ?[0-9.]*: (.*), over (.*)$").Select(CliffRow)]),
        "sizes" => Table(
            ["request", "3 nodes", "6 nodes", "9 nodes"],
            SizesRow("strong put"),
            SizesRow("strong put with one node down"),
            SizesRow("fast put"),
            SizesRow("get"))
            + $"\nA strong put on nine nodes costs {TeamCost} the CPU of one on three separate clusters.\n",
        "growth" => Table(
            ["records", "1,000,000", "10,000,000"],
            GrowthRow("all nodes killed, until healthy", "s"),
            GrowthRow("CPU of scan --limit 100", "ms"),
            GrowthRow("CPU of a snapshot, per record", "µs"),
            GrowthRow("CPU of an import, per record", "µs"),
            GrowthRow("write amplification", "×"),
            GrowthRow("time of a restore, per GB", "s"),
            GrowthRow("CPU of a restore, per record", "µs"),
            GrowthRow("amplification of a restore", "×"),
            GrowthRow("RSS of a node", "MB")),
        "listeners" => Table(
            ["request", "kvd, per second", "etcd, per second", "kvd's CPU", "etcd's CPU"],
            HttpRow("strong put"),
            HttpRow("linearizable get"),
            GrpcRow("put"),
            GrpcRow("linearizable get")),
        _ => throw new ArgumentException($"no generated block is called '{name}'"),
    };

    /// <summary>Rounds to two significant digits, because runs differ by more than the third.</summary>
    public static string Cell(double figure, string unit = "")
    {
        var culture = CultureInfo.InvariantCulture;
        var rounded = double.Parse(figure.ToString("G2", culture), culture);
        var format = rounded switch { < 1 => "N2", < 10 => "N1", _ => "N0" };
        return $"{rounded.ToString(format, culture)} {unit}".TrimEnd();
    }

    public static string Table(string[] head, params string[][] rows) => new Markdown().Table(head, rows).ToString();

    private static string[] OriginRow(IGrouping<string, string[]> files) =>
        [string.Join(", ", files.Select(origin => $"`{origin[0]}`")), .. files.First()[1..]];

    private static string[] FleetRow(string label, string name)
    {
        var (ours, unit) = ($"native: {name}", Fleets.Unit($"native: {name}"));
        return [label, Cell(Fleets.Figure(ours), unit), Cell(Fleets.Figure($"etcd: {name}", "peer"), unit), ""];
    }

    private static string[] ServicesRow(int nodes)
    {
        var name = $"1,000 reporting services, {nodes} nodes: CPU time";
        var (reporting, watching) = (Services.Figure(name), Services.Figure(name, "limit"));
        var idle = reporting - Services.Figure($"{name} above idle");
        return [$"{nodes}", Cell(idle, "%"), Cell(watching, "%"), Cell(reporting, "%")];
    }

    /// <summary>The limit of a cost with 100 instances is ten times the cost with 10.</summary>
    private static string[] RolloutRow(string label, string cost)
    {
        var name = $"100 instances against 10 x 10: {cost}";
        return [label, Cell(Rollouts.Figure(name, "limit") / 10, "ms"), Cell(Rollouts.Figure(name), "ms")];
    }

    private static string[] FailoverRow(string which) =>
        [$"{which} failover", Cell(Basics.Figure($"{Failover}, {which}"), "s")];

    private static string Ratio(string comparison, string load) =>
        Cell(Peers.Figure($"throughput: {comparison}, {load}"), "×");

    private static string[] RatioRow(string ours, string other)
    {
        var comparison = $"{ours} / {other}";
        string[] loads = ["N=1, plain", "N=64, plain", "N=64, TLS"];
        return [ours, other, .. loads.Select(load => Ratio(comparison, load))];
    }

    private static string[] OperationRow(string request) =>
    [
        request,
        Cell(Loaded(Peers, $"kvd {request}", "ours")),
        Cell(Loaded(Peers, $"kvd {request}", "p50_us") / 1000, "ms"),
        Cell(Loaded(Peers, $"kvd {request}", "p99_us") / 1000, "ms"),
        Cell(Loaded(Peers, $"kvd {request}", "server_us_per_op"), "µs"),
    ];

    private static IEnumerable<Match> WorkloadsLike(string pattern) =>
        Workloads.Names.Select(name => Regex.Match(name, pattern)).Where(match => match.Success);

    /// <summary>Has a line for each workload that the run has compared with another store, and names that store's version.</summary>
    private static string WorkloadsTable()
    {
        var cells = WorkloadsLike("^(?!latency)(.*), (over (?:etcd|Redis) .*)$").ToList();
        string[] peers = [.. cells.Select(cell => cell.Groups[2].Value).Distinct()];
        return Table(["workload", "kvd's CPU", .. peers], [.. cells.GroupBy(cell => cell.Groups[1].Value, cell => cell.Value).Select(Row)]);

        string[] Row(IGrouping<string, string> names) =>
        [
            names.Key,
            Cell(Workloads.Figure(names.First()), "µs"),
            .. peers.Select(peer => $"{names.Key}, {peer}").Select(name => names.Contains(name) ? Cell(Workloads.Figure(name, "ratio"), "×") : ""),
        ];
    }

    private static string[] CliffRow(Match name) =>
    [
        name.Groups[1].Value,
        name.Groups[2].Value,
        Cell(Workloads.Figure(name.Value), "µs"),
        name.Groups[3].Value,
        Cell(Workloads.Figure(name.Value, "ratio"), "×"),
    ];

    private static string[] SizesRow(string request)
    {
        return [request, Cpu(3), Larger(6), Larger(9)];

        string Cpu(int nodes) => Cell(Sizes.Figure($"{request}, {nodes} nodes: CPU of"), "µs");

        string Larger(int nodes) => $"{Cpu(nodes)} ({Cell(Sizes.Figure($"{request}, {nodes} nodes: capacity"), "×")})";
    }

    private static string[] GrowthRow(string what, string unit) =>
    [
        what,
        Cell(Growth.Figure($"{what}, 1,000,000 records"), unit),
        Cell(Growth.Figure($"{what}, 10,000,000 records"), unit),
    ];

    private static string[] HttpRow(string request) =>
    [
        $"HTTP {request}",
        Cell(Http.Figure($"{request}: requests")),
        Cell(Http.Figure($"{request}: requests", "peer")),
        Cell(Http.Figure($"{request}: servers' CPU"), "µs"),
        Cell(Http.Figure($"{request}: servers' CPU", "peer"), "µs"),
    ];

    private static string[] GrpcRow(string request) =>
    [
        $"gRPC {request}",
        Cell(Loaded(Etcd, $"kvd-etcd {request}", "ours")),
        Cell(Loaded(Etcd, $"etcd {request}", "peer")),
        Cell(Loaded(Etcd, $"kvd-etcd {request}", "server_us_per_op"), "µs"),
        Cell(Loaded(Etcd, $"etcd {request}", "server_us_per_op"), "µs"),
    ];

    private static double Loaded(BenchResults results, string series, string field) =>
        results.Figure($"{series}, N=64, plain", field);
}
