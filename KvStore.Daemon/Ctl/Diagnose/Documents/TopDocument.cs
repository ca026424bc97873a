using System.Text;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Shared.Live;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

using NodeRates = (KvStore.Core.Health.MemberHealth Member, KvStore.Daemon.Ctl.Shared.Live.TrafficRates? Rates);

namespace KvStore.Daemon.Ctl.Diagnose.Documents;

/// <summary>What the cluster does at the moment.</summary>
internal static class TopDocument
{
    public const string Schema = "kvd.top/1";

    private const string NotKnown = "-";

    private static readonly Fields<TrafficRates?> s_rates = new Fields<TrafficRates?>()
        .Add("reads_per_second", Shape.Fraction(digits: 1).OrNull(), rates => rates?.Reads, "gets and scans served")
        .Add("writes_per_second", Shape.Fraction(digits: 1).OrNull(), rates => rates?.Writes,
            "puts, deletes and batches")
        .Add("failures_per_second", Shape.Fraction(digits: 1).OrNull(), rates => rates?.Failures,
            "requests that were refused, or whose outcome is unknown");

    private static readonly Fields<NodeRates> s_node = new Fields<NodeRates>()
        .Add("name", Shape.Text, node => node.Member.Member.Name, "node name")
        .Add("state", StatusDocument.State, node => node.Member.State, "node state, as in kvd.status/1")
        .Include(s_rates, node => node.Rates)
        .Add("latency_p50_us", Shape.Integer.OrNull(), node => node.Member.Status?.Traffic.MedianUs,
            "median latency over the last ten seconds, microseconds; 0 if there were none")
        .Add("latency_p99_us", Shape.Integer.OrNull(), node => node.Member.Status?.Traffic.P99Us,
            "99th percentile latency, likewise")
        .Add("fsync_p95_us", Shape.Integer.OrNull(), node => node.Member.Status?.FsyncP95Us,
            "95th percentile fsync latency, microseconds")
        .Add("watchers", Shape.Integer.OrNull(), node => node.Member.Status?.Watchers,
            "watchers that it serves, as in kvd.status/1")
        .Add("leases", Shape.Integer.OrNull(), node => node.Member.Status?.Leases,
            "leases in the partitions that it leads")
        .Add("lag_seconds", Shape.Fraction(digits: 3), node => node.Member.LagMs / 1000.0,
            "replication lag of its replicas; 0 if below one second");

    private static readonly Fields<(ClusterHealth Now, List<NodeRates> Nodes)> s_fields =
        new Fields<(ClusterHealth Now, List<NodeRates> Nodes)>()
        .Add("health", Shape.OneOf("healthy", "degraded", "critical"), top => top.Now.Word, "as in kvd.status/1")
        .Add("sentence", Shape.Text, top => top.Now.Sentence, "human-readable summary")
        .Include(s_rates, top => Sum(top.Nodes))
        .Add("nodes", s_node.List, top => top.Nodes, "the members")
        .Add("operations", Shape.List(Shape.Wide), top => StatusDocument.OpenOperationIds(top.Now),
            "ids of operations in progress");

    /// <param name="before">The rates are those since then.</param>
    public static DocumentWriter Json(ClusterHealth before, ClusterHealth now) =>
        s_fields.Json(Schema, (now, Rates(before, now)));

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
        foreach (var (member, rate) in rates.OrderBy(row => row.Member.Member.Name, NameOrder.Instance))
        {
            table.Add(
                member.Member.Name, member.State.Name(), Rate(rate?.Reads), Rate(rate?.Writes), Rate(rate?.Failures), Time(member.Status?.Traffic.MedianUs),
                Time(member.Status?.Traffic.P99Us), Time(member.Status?.FsyncP95Us), StatusTable.Lag(member));
        }

        StatusDocument.AppendOperations(text.Append(table), now);
        return text.ToString();
    }

    public static string JsonSchema() => s_fields.JsonSchema(
        Schema, "The cluster's current activity; values are null if a node did not respond or has restarted.");

    private static List<NodeRates> Rates(ClusterHealth before, ClusterHealth now) =>
        [.. now.Members.Select(member =>
            (member, TrafficRates.Between(before.Members.FirstOrDefault(old => old.Member.Node == member.Member.Node)?.Status, member.Status)))];

    /// <summary>Null if no node is known.</summary>
    private static TrafficRates? Sum(List<NodeRates> nodes) =>
        nodes.Aggregate((TrafficRates?)null, (sum, node) => node.Rates is { } rates ? sum.GetValueOrDefault() + rates : sum);

    private static string Rate(double? perSecond) => perSecond is { } known ? HumanText.Count((long)Math.Round(known)) : NotKnown;

    private static string Time(uint? microseconds) => microseconds is null or 0 ? NotKnown : SpokenDuration.Of(TimeSpan.FromMicroseconds(microseconds.Value));
}
