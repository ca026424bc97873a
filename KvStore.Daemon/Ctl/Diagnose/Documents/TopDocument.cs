using System.Globalization;
using System.Text;
using KvStore.Daemon.Ctl.Shared.Live;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Health;

namespace KvStore.Daemon.Ctl.Diagnose.Documents;

/// <summary>What the cluster does at the moment.</summary>
internal static class TopDocument
{
    public const string Schema = "kvd.top/1";

    private const string NotKnown = "-";

    /// <param name="before">The rates are those since then.</param>
    public static DocumentWriter Json(ClusterHealth before, ClusterHealth now)
    {
        var rates = Rates(before, now);
        var document = new DocumentWriter(Schema, ok: true).Text("health", now.Word).Text("sentence", now.Sentence);
        return WithRates(document, Sum(rates))
            .List("nodes", rates, (item, node) => WithRates(item.Text("name", node.Member.Member.Name).Text("state", node.Member.State.Name()), node.Rates)
                .Number("latency_p50_us", node.Member.Status?.Traffic.MedianUs)
                .Number("latency_p99_us", node.Member.Status?.Traffic.P99Us)
                .Number("fsync_p95_us", node.Member.Status?.FsyncP95Us)
                .Number("watchers", node.Member.Status?.Watchers)
                .Number("leases", node.Member.Status?.Leases)
                .Fraction("lag_seconds", node.Member.LagMs / 1000.0, digits: 3))
            .Texts("operations", StatusDocument.OpenOperations(now).Select(operation => operation.Id.ToString(CultureInfo.InvariantCulture)));
    }

    /// <param name="before">The previous sample, from which the rates are computed.</param>
    /// <param name="color">The reader is a terminal that shows colours.</param>
    public static string Text(ClusterHealth before, ClusterHealth now, bool color)
    {
        var rates = Rates(before, now);
        var text = new StringBuilder(StatusDocument.Headline(now, color));
        if (Sum(rates) is { } sum) text.Append($"{Rate(sum.Reads)} reads, {Rate(sum.Writes)} writes and {Rate(sum.Failures)} failures a second.\n");
        var (watchers, leases) = (now.Members.Sum(member => member.Status?.Watchers ?? 0), now.Members.Sum(member => member.Status?.Leases ?? 0));
        if (watchers + leases > 0) text.Append($"Watchers: {HumanText.Count(watchers)}. Leases and locks: {HumanText.Count(leases)}.\n");
        text.Append('\n');
        var table = new TextTable("NODE", "STATE", "READS/S", "WRITES/S", "FAILED/S", "MEDIAN", "99%", "FSYNC", "LAG")
            .Right("READS/S", "WRITES/S", "FAILED/S", "MEDIAN", "99%", "FSYNC", "LAG");
        foreach (var (member, rate) in rates.OrderBy(row => row.Item1.Member.Name, NameOrder.Instance))
        {
            table.Add(
                member.Member.Name, member.State.Name(), Rate(rate?.Reads), Rate(rate?.Writes), Rate(rate?.Failures), Time(member.Status?.Traffic.MedianUs),
                Time(member.Status?.Traffic.P99Us), Time(member.Status?.FsyncP95Us), StatusTable.Lag(member));
        }

        table.AppendTo(text);
        StatusDocument.AppendOperations(text, now);
        return text.ToString();
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The cluster's current activity; values are null if a node did not respond or has restarted.",
        [
            new("health", Shape.OneOf("healthy", "degraded", "critical"), "as in kvd.status/1"),
            new("sentence", Shape.Text, "human-readable summary"),
            .. RateFields(),
            new("nodes", Shape.List(Shape.Object(
            [
                new("name", Shape.Text, "node name"),
                new("state", Shape.OneOf([.. Enum.GetValues<HealthState>().Select(state => state.Name())]), "node state, as in kvd.status/1"),
                .. RateFields(),
                new("latency_p50_us", Shape.Integer.OrNull(), "median latency over the last ten seconds, microseconds; 0 if there were none"),
                new("latency_p99_us", Shape.Integer.OrNull(), "99th percentile latency, likewise"),
                new("fsync_p95_us", Shape.Integer.OrNull(), "95th percentile fsync latency, microseconds"),
                new("watchers", Shape.Integer.OrNull(), "watchers that it serves, as in kvd.status/1"),
                new("leases", Shape.Integer.OrNull(), "leases in the partitions that it leads"),
                new("lag_seconds", Shape.Number, "replication lag of its replicas; 0 if below one second"),
            ])), "the members"),
            new("operations", Shape.List(Shape.Wide), "ids of operations in progress"),
        ]);

    private static Field[] RateFields() =>
    [
        new("reads_per_second", Shape.Number.OrNull(), "gets and scans served"),
        new("writes_per_second", Shape.Number.OrNull(), "puts, deletes and batches"),
        new("failures_per_second", Shape.Number.OrNull(), "requests that it refused, or whose outcome is unknown"),
    ];

    private static DocumentWriter WithRates(DocumentWriter document, TrafficRates? rates) => document
        .Fraction("reads_per_second", rates?.Reads, digits: 1)
        .Fraction("writes_per_second", rates?.Writes, digits: 1)
        .Fraction("failures_per_second", rates?.Failures, digits: 1);

    private static List<(MemberHealth Member, TrafficRates? Rates)> Rates(ClusterHealth before, ClusterHealth now) =>
        [.. now.Members.Select(member =>
            (member, TrafficRates.Between(before.Members.FirstOrDefault(old => old.Member.Node == member.Member.Node)?.Status, member.Status)))];

    /// <summary>Null if no node is known.</summary>
    private static TrafficRates? Sum(List<(MemberHealth Member, TrafficRates? Rates)> nodes) =>
        nodes.Aggregate((TrafficRates?)null, (sum, node) => node.Rates is { } rates ? sum.GetValueOrDefault() + rates : sum);

    private static string Rate(double? perSecond) => perSecond is { } known ? HumanText.Count((long)Math.Round(known)) : NotKnown;

    private static string Time(uint? microseconds) => microseconds is null or 0 ? NotKnown : SpokenDuration.Of(TimeSpan.FromMicroseconds(microseconds.Value));
}
