using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Reports;
using static KvStore.Bench.Load.LoadOperation;

namespace KvStore.Bench.Peers;

/// <summary>A figure of an operation of kvd, divided by the same figure of another operation or store.</summary>
internal sealed record Comparison(string Name, Func<LoadResult, double> Figure, LoadOperation Ours, LoadCell Other, Goal? Goal = null)
{
    /// <summary>The numbers of clients for which the goal is set.</summary>
    public IReadOnlyList<int> GoalClients { get; init; } = [64];

    /// <summary>The store of <see cref="Ours"/>.</summary>
    public string Store { get; init; } = "kvd";

    public bool GoalNeedsTls { get; init; }

    public Goal? GoalFor(bool isSecured) => GoalNeedsTls && !isSecured ? null : Goal;

    /// <summary>Returns null unless both sides were measured.</summary>
    /// <param name="measured">The series with and without TLS must not be mixed.</param>
    /// <param name="clients">The number of clients on both sides.</param>
    public Spread? RatioOf(IReadOnlyList<LoadSeries> measured, int clients)
    {
        LoadCell ourCell = new(Store, Ours);
        return FiguresOf(ourCell) is { } ours && FiguresOf(Other) is { } other ? Spread.OfRatios(ours, other) : null;

        IEnumerable<double>? FiguresOf(LoadCell cell) =>
            measured.FirstOrDefault(series => series.Clients == clients && LoadCell.Of(series) == cell)?.Rounds.Select(round => Figure(round.Load));
    }
}

/// <summary>What `peers` compares, and the goals. Those beside the baseline were set for release 1092bb26.</summary>
internal static class PeersGoals
{
    private const string Baseline = KvdCluster.BaselineName;

    public static Goal ToolStart => Goal.AtMost(0.5);

    public static IReadOnlyList<Comparison> Comparisons { get; } =
    [
        new("throughput: fast put / Redis SET", Rate, FastPut, new("redis", FastPut), Goal.AtLeast(1)),
        new("throughput: strong put / Redis SET + WAIT 1", Rate, StrongPut, new("redis", StrongPut), Goal.AtLeast(1.3)),
        new("throughput: strong put / etcd put", Rate, StrongPut, new("etcd", StrongPut), Goal.AtLeast(5)),
        new("throughput: local get / Redis GET", Rate, LocalGet, new("redis", LocalGet), Goal.AtLeast(0.85)),
        new("throughput: fast put / Valkey SET", Rate, FastPut, new("valkey", FastPut)),
        new("throughput: strong put / Valkey SET + WAIT 1", Rate, StrongPut, new("valkey", StrongPut)),
        new("throughput: local get / Valkey GET", Rate, LocalGet, new("valkey", LocalGet)),
        new("throughput: quorum get / etcd linearizable get", Rate, QuorumGet, new("etcd", QuorumGet)),
        BesideEtcd("throughput: etcd listener's put / etcd's", StrongPut),
        BesideEtcd("throughput: etcd listener's linearizable get / etcd's", QuorumGet),
        new("throughput: fast put / strong put", Rate, FastPut, new("kvd", StrongPut), Goal.AtLeast(1.3)),
        new("latency: fast put / strong put", Latency, FastPut, new("kvd", StrongPut), Goal.AtMost(0.55)) { GoalClients = [1] },
        new("latency: strong put / baseline", Latency, StrongPut, new(Baseline, StrongPut), Goal.AtMost(0.85)) { GoalClients = [1] },
        new("throughput: strong put / baseline", Rate, StrongPut, new(Baseline, StrongPut), Goal.AtLeast(0.97)),
        new("throughput: fast put / baseline", Rate, FastPut, new(Baseline, FastPut), Goal.AtLeast(0.97)),
        new("throughput: local get / baseline", Rate, LocalGet, new(Baseline, LocalGet), Goal.AtLeast(0.97)),
        new("CPU: strong put / baseline", Cpu, StrongPut, new(Baseline, StrongPut)),
        new("CPU: fast put / baseline", Cpu, FastPut, new(Baseline, FastPut)),
        new("CPU: local get / baseline", Cpu, LocalGet, new(Baseline, LocalGet), Goal.AtMost(0.75)) { GoalNeedsTls = true },
    ];

    /// <summary>Whether an operation of a store is measured: kvd's all are, the others' only if a comparison needs them.</summary>
    public static bool Needs(LoadCell cell) => cell.Store switch
    {
        "kvd" => true,
        _ => Comparisons.Any(comparison => comparison.Other == cell || new LoadCell(comparison.Store, comparison.Ours) == cell),
    };

    private static Comparison BesideEtcd(string name, LoadOperation operation) =>
        new(name, Rate, operation, new("etcd", operation), Goal.AtLeast(2)) { Store = KvdCluster.EtcdName, GoalClients = [64, 256] };

    private static double Rate(LoadResult load) => load.OperationsPerSecond;

    private static double Latency(LoadResult load) => load.P50Us;

    private static double Cpu(LoadResult load) => load.ServerUsPerOperation;
}
