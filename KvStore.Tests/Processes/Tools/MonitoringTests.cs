using System.Text.Json;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Tools;

/// <summary>The packaged files for Prometheus and Grafana.</summary>
[TestFixture]
[Slow]
[Parallelizable]
internal sealed class MonitoringTests
{
    private static readonly string s_files = Path.Combine(SourceFiles.Root, "packaging/monitoring");

    [SetUp]
    public void FindPrometheus()
    {
        if (!File.Exists("/usr/bin/prometheus")) Assert.Ignore("prometheus is not installed");
    }

    [Test]
    public void Each_alert_fires_when_it_should_and_not_before()
    {
        var test = new ProcessRunner("/usr/bin/promtool", "test", "rules", Path.Combine(s_files, "alerts-test.yml")).Run();
        test.ExitCode.ShouldBe(0, test.ToString());
        var alerts = File.ReadLines(Path.Combine(s_files, "alerts.yml")).Where(line => line.Contains("- alert: ", StringComparison.Ordinal))
            .Select(line => line.Split(": ")[1]).ToList();
        var stories = File.ReadAllText(Path.Combine(s_files, "alerts-test.yml"));
        alerts.Count.ShouldBeGreaterThan(5);
        alerts.ShouldAllBe(alert => stories.Contains($"alertname: {alert}\n        exp_alerts:"));
    }

    /// <summary>Prometheus scrapes three nodes, and answers the queries that Grafana would send.</summary>
    [Test]
    public void Every_query_of_the_dashboard_has_an_answer()
    {
        using var cluster = new KvdCluster(new ClusterOptions { Partitions = 64 });
        var directory = Directory.CreateTempSubdirectory("kvd-prometheus-").FullName;
        var targets = string.Join(", ", cluster.Nodes.Select(node => $"'127.0.0.1:{node.HttpPort}'"));
        File.WriteAllText(Path.Combine(directory, "prometheus.yml"), $$"""
            global: { scrape_interval: 1s, evaluation_interval: 1s }
            rule_files: ['{{s_files}}/alerts.yml']
            scrape_configs: [{ job_name: kvd, static_configs: [{ targets: [{{targets}}] }] }]
            """);
        using var prometheus = new PrometheusServer(Path.Combine(directory, "prometheus.yml"));
        try
        {
            Kvctl.Run(cluster.Endpoints, "scan", "--cursor", "AAEC_w").ExitCode.ShouldBe(5, "a request has to fail, or the board has nothing to show of such");
            Queries().Count().ShouldBeGreaterThan(20);
            Eventually.Holds(() => string.Join('\n', Unanswered()), unanswered => unanswered.Length == 0);
            var rules = prometheus.Ask("rules").GetProperty("groups")[0].GetProperty("rules").EnumerateArray().ToList();
            rules.ShouldAllBe(rule => rule.GetProperty("health").GetString() == "ok" && rule.GetProperty("state").GetString() != "firing");
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }

        // Clients must be busy, because otherwise the latency panels have no data.
        IEnumerable<string> Unanswered()
        {
            Kvctl.Run(cluster.Endpoints, "bench", "--duration", "1s", "--keys", "100", "--mix", "get=50,put=50").ExitCode.ShouldBe(0);
            return Queries().Where(query => !prometheus.Ask($"query?query={Uri.EscapeDataString(query)}").GetProperty("result").EnumerateArray()
                .Any(series => series.GetProperty("value")[1].GetString() != "NaN"));
        }
    }

    /// <summary>Returns the queries with Grafana's variables filled in. A panel's default for missing data does not count as an answer.</summary>
    private static IEnumerable<string> Queries()
    {
        using var board = JsonDocument.Parse(File.ReadAllText(Path.Combine(s_files, "board.json")));
        foreach (var panel in board.RootElement.GetProperty("panels").EnumerateArray())
        {
            foreach (var target in panel.GetProperty("targets").EnumerateArray())
                yield return target.GetProperty("expr").GetString()!.Replace("$cluster", "kvd").Replace("$__rate_interval", "30s").Replace(" or vector(0)", "");
        }
    }
}
