using System.Globalization;
using System.Text;
using KvStore.Core.Health;
using KvStore.Daemon.Config;
using KvStore.Daemon.Diagnostics;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Hosting;

/// <summary>The pages of the HTTP port.</summary>
internal static class HttpRoutes
{
    /// <param name="namesTokens">False for a port that asks for no token, because each local user can read it.</param>
    public static IReadOnlyDictionary<string, Func<HttpResponse>> Of(
        NodeHost host, NodeMetrics metrics, bool namesTokens) =>
        new Dictionary<string, Func<HttpResponse>>(StatusPage.Files)
        {
            [StatusPage.DataPath] = () => Overview(host, namesTokens),
            ["/metrics"] = () => new HttpResponse(200, HttpResponse.PrometheusText, metrics.ExportText(namesTokens)),
            ["/livez"] = () => Live(host),
            ["/readyz"] = () => Ready(host),
            ["/clusterz"] = () => Cluster(host),
        };

    /// <summary>Accepts the host names in the configuration, and the one under which the cluster knows this node.</summary>
    public static HostCheck HostsOf(NodeHost host, KvdConfig config) => new(
        () =>
        [
            .. config.HttpHosts, config.NodeName, config.Http.Host, config.Listen.Host, config.Advertise?.Host ?? "",
            .. config.TlsNames, config.Api?.Host ?? "", config.Etcd?.Host ?? "", .. host.PreferredHosts,
            HostPort.TryParse(host.Lifecycle.Cluster?.Topology.Find(host.Lifecycle.Self)?.Address ?? "", out var known) ? known.Host : "",
        ],
        HostCheck.SystemNamesAsync);

    /// <summary>Checks only that the event loops make progress. A restart would not fix the disk, a lost quorum or overload.</summary>
    private static HttpResponse Live(NodeHost host) => host.IsLive
        ? HttpResponse.Text(200, "ok\n")
        : HttpResponse.Text(503, "an event loop has made no progress for 10 s\n");

    /// <summary>
    /// Why a load balancer should avoid a node, in the words of the status. Null if the node is healthy, or if most running nodes are unhealthy too.
    /// </summary>
    internal static string? ReasonAgainst(ClusterHealth health, ushort node) =>
        health.Members.FirstOrDefault(member => member.Member.Node == node) is { IsWell: false } itself
        && health.Members.Count(member => member.IsWell) * 2 >= health.Members.Count(member => member.State != HealthState.Down)
            ? itself.Findings[0].What
            : null;

    /// <summary>Whether a quorum of replicas can persist writes in at least half of the partitions. A node with a hung disk still sends heartbeats.</summary>
    internal static bool CanMostlyWrite(ClusterHealth health) =>
        Enumerable.Range(0, health.Topology.PartitionCount).Count(health.IsUndecided) * 2 <= health.Topology.PartitionCount;

    /// <summary>The last check of <c>/readyz</c>.</summary>
    internal static (string Name, bool Ok) HealthCheck(ClusterHealth health, ushort node) =>
        health.Members.FirstOrDefault(member => member.Member.Node == node) is not { IsWell: false } itself ? ("well", true)
        : ReasonAgainst(health, node) is { } against ? ($"well: {against}", false)
        : ($"no worse than most: {itself.Findings[0].What}", true);

    /// <summary>The cluster's health, or why this node does not know it.</summary>
    private static (ClusterHealth? Health, string BlockedReason) View(NodeHost host) =>
        host.Lifecycle.QuarantineReason is { Length: > 0 } reason ? (null, $"this node is quarantined: {reason}")
        : host.Node?.Health is { } health ? (health, "")
        : (null, host.WhyNot.Message);

    private static HttpResponse Overview(NodeHost host, bool namesTokens)
    {
        var (health, blockedReason) = View(host);
        using var document = host.Overview.Read(health, blockedReason, namesTokens).Json();
        return HttpResponse.Json(document.Finish());
    }

    /// <summary>Whether clients should be sent here.</summary>
    private static HttpResponse Ready(NodeHost host)
    {
        var (health, self) = (host.Node?.Health, host.Node?.Self.Value ?? 0);
        (string Name, bool Ok)[] checks =
        [
            ("replay_done", !host.IsStarting), ("topology_known", host.Node is not null),
            ("majority_heard", host.Node is { ReachesMajority: true } or { ReachesMostQuorums: true }),
            ("primaries_known", health is not { IsMostlyLeaderless: true }), ("caught_up", host.Node is { HasCaughtUp: true }),
            ("has_replicas", host.Node is { Coordinator.Health.HasItsReplicas: true }), ("one_cluster", health is not { HasTwoClusters: true }),
            ("quorum_can_write", health is null || CanMostlyWrite(health)), ("not_stopping", !host.IsDraining),
            host.Lifecycle.QuarantineReason is { Length: > 0 } reason ? ($"well: quarantined: {reason}", false)
            : health is null ? ("well", true) : HealthCheck(health, self),
        ];
        var text = new StringBuilder();
        foreach (var (name, ok) in checks) text.Append(CultureInfo.InvariantCulture, $"{(ok ? "[+]" : "[-]")} {name}\n");
        return HttpResponse.Text(checks.All(c => c.Ok) ? 200 : 503, text.ToString());
    }

    /// <summary>The cluster's health as this node sees it. The page is informational, so its status is always 200.</summary>
    private static HttpResponse Cluster(NodeHost host)
    {
        var (health, blockedReason) = View(host);
        if (health is null) return HttpResponse.Text(200, $"{blockedReason}\n");
        var text = new StringBuilder($"{health.Word}: {health.Sentence}\n");
        var withPrimary = 1 - ((double)health.WithoutPrimary / health.Topology.PartitionCount);
        text.Append(CultureInfo.InvariantCulture, $"{withPrimary:0.000} of the key space has a primary\n");
        foreach (var member in health.Members)
        {
            foreach (var finding in member.Findings) text.Append(CultureInfo.InvariantCulture, $"{member.Member.Name} {finding.What}\n");
        }

        return HttpResponse.Text(200, text.Append(health.Survival.Sentence).Append('\n').ToString());
    }
}
