using Shouldly;
using static KvStore.Tests.Docs.PerformancePage;

namespace KvStore.Tests.Docs;

/// <summary>The tables of `bench hardware`. Each row names the stores that take part, so a missing result fails.</summary>
internal static class HardwareTables
{
    private const string Sustained = "beside 1,500 puts of 4 KiB a second";
    private const string PreferredZone = "sites with a preferred zone";

    private static readonly BenchResults Results = BenchResults.Of("hardware");
    private static readonly string[] All = ["kvd", "etcd", "redis"];
    private static readonly string[] WithEtcd = ["kvd", "etcd"];
    private static readonly string[] WithRedis = ["kvd", "redis"];
    private static readonly string[] Profiles = ["ssd", "cloud", "sites", PreferredZone];
    private static readonly string[] Faults = ["takes 20 ms", "takes 100 ms", "stalls"];
    private static readonly string[] Calls = ["put", "txn", "grant", "linearizable get", "serializable get"];

    public static string[][] Headline =>
    [
        HeadlineRow("median strong put", All, _ => "strong put, cloud, 200/s: median"),
        HeadlineRow("median fast put", WithRedis, _ => "fast put, cloud, 200/s: median"),
        HeadlineRow("median linearizable get", WithEtcd, _ => "quorum get, cloud, 200/s: median"),
        HeadlineRow("median strong put, with sites 25 ms apart", All, _ => "strong put, sites, 200/s: median"),
        HeadlineRow("… with kvd's preferred zone at the client's site", ["kvd"], _ =>
            $"strong put, {PreferredZone}, 200/s: median"),
        HeadlineRow("p99 of strong puts while a leader's disk stalls", All, store =>
            $"strong put, {(store == "kvd" ? "one" : "the leader's")} disk stalls: p99"),
    ];

    public static string Latency => Table(
        ["median (p99), in ms", "kvd", "etcd", "Redis"],
        [.. LatencyRows(200), .. LatencyRows(2000)]);

    public static string FastWrites => Table(
        ["median, at 200/s", "kvd, strong", "kvd, fast", "etcd", "Redis, strong", "Redis, fast"],
        [.. Profiles.Select(FastWritesRow)]);

    public static string Overload => Table(
        ["at 2 × (5 ×) the capacity", "kvd", "etcd"],
        ["capacity, puts a second", .. WithEtcd.Select(store => Of(store, "overload: capacity of the whole load"))],
        OverloadRow("goodput over capacity"),
        OverloadRow("timeouts"),
        OverloadRow("other failures"),
        OverloadRow("time until normal", ", s"),
        OverloadRow("light client's successes", ", %"),
        OverloadRow("locks lost", ", of eight"),
        OverloadRow("peak memory", ", MB"));

    public static string BadDisks => Table(
        ["p99", "kvd", "etcd", "Redis"],
        [.. BadDiskRows("strong put", All), .. BadDiskRows("quorum get", WithEtcd)]);

    public static string Background => Table(
        ["median (p99), in ms", "kvd", "etcd", "Redis"],
        LatencyRow("put, idle", All),
        LatencyRow("put, after a bulk load", All),
        LatencyRow("put, beside a snapshot", All),
        LatencyRow($"put, {Sustained}", All),
        LatencyRow("cached listing, alone", ["kvd"]),
        LatencyRow("cached listing, beside three cold scans", ["kvd"]));

    public static string RoundTrips => Table(
        ["round trips at the leader (at a follower)", "kvd", "etcd"],
        [.. Calls.Select(call => (string[])[call, .. WithEtcd.Select(store => Trips(store, call))])]);

    public static string Calibration => Table(
        ["calibration", "profile", "measured"],
        [.. Results.Names.Where(name => name.StartsWith("calibration: ", StringComparison.Ordinal)).Select(CalibrationRow)]);

    private static string[] CalibrationRow(string name) =>
        [name["calibration: ".Length..], Exact(Results.Figure(name, "limit")), Exact(Results.Figure(name))];

    private static string Exact(double figure) => FormattableString.Invariant($"{Math.Round(figure, figure < 100 ? 1 : 0)}");

    private static double Figure(string store, string name) =>
        Results.Figure($"{store}: {name}", store == "kvd" ? "ours" : "peer");

    private static string Of(string store, string name, string unit = "") => Cell(Figure(store, name), unit);

    private static string[] Row(string label, string[] stores, Func<string, string> cellOf) =>
        [label, .. All.Select(store => stores.Contains(store) ? cellOf(store) : "")];

    private static string[] Row(string label, string[] stores, string name, string unit) =>
        Row(label, stores, store => Of(store, name, unit));

    /// <summary>A store that is short of CPU time would look slower than it is.</summary>
    private static string[] HeadlineRow(string label, string[] stores, Func<string, string> nameFor)
    {
        foreach (var store in stores) Results.Figure($"{store}: {nameFor(store)}", "busy").ShouldBeLessThan(0.8, label);
        return Row(label, stores, store => Of(store, nameFor(store), "ms"));
    }

    private static string[] LatencyRow(string name, string[] stores) =>
        Row(name, stores, store => $"{Of(store, $"{name}: median")} ({Of(store, $"{name}: p99")})");

    private static string[][] LatencyRows(int rate) =>
    [
        LatencyRow($"strong put, cloud, {rate}/s", All),
        LatencyRow($"fast put, cloud, {rate}/s", WithRedis),
        LatencyRow($"quorum get, cloud, {rate}/s", WithEtcd),
    ];

    private static string[] FastWritesRow(string profile)
    {
        return [profile, Put("kvd"), Put("kvd", "fast"), Put("etcd"), Put("redis"), Put("redis", "fast")];

        string Put(string store, string mode = "strong") =>
            profile == PreferredZone && store != "kvd" ? "" : Of(store, $"{mode} put, {profile}, 200/s: median", "ms");
    }

    /// <summary>Small counts are whole numbers, and 99.6 % must not become 100.</summary>
    private static string[] OverloadRow(string what, string unit = "")
    {
        return [what + unit, .. WithEtcd.Select(store => $"{At(store, 2)} ({At(store, 5)})")];

        string At(string store, int factor)
        {
            var figure = Figure(store, $"overload at {factor} x: {what}");
            return unit == ", %" || (figure < 10 && double.IsInteger(figure)) ? Exact(figure) : Cell(figure);
        }
    }

    private static string[][] BadDiskRows(string request, string[] stores) =>
    [
        Row($"{request}, healthy", stores, $"{request}, healthy disks: p99", "ms"),
        .. Faults.Select(fault => Row($"… a disk {fault}", stores, store => BadDisk(store, request, fault))),
    ];

    private static string BadDisk(string store, string request, string fault)
    {
        return store == "kvd" ? $"{P99("one")} ms" : $"{P99("a follower's")} ({P99("the leader's")}) ms";

        string P99(string whose) => Of(store, $"{request}, {whose} disk {fault}: p99");
    }

    private static string Trips(string store, string call) =>
        $"{Of(store, $"{call} at the leader")} ({Of(store, $"{call} at the follower")})";
}
