using System.Text;
using System.Text.RegularExpressions;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Storage;
using KvStore.Daemon.Diagnostics;
using KvStore.Tests.Daemon.Ctl.Documents;
using Shouldly;

namespace KvStore.Tests.Docs;

/// <summary>Every metric, read from a scrape of a node that has a series of each.</summary>
internal static partial class MetricsPage
{
    /// <summary>The values of these labels depend on the node, so those of the sample are not listed.</summary>
    private static readonly string[] s_openLabels = ["peer", "node", "state", "role", "level", "version", "token"];

    public static string Text()
    {
        var scrape = Scrape();
        var rows = Family().Matches(scrape).OrderBy(family => family.Groups["name"].Value, StringComparer.Ordinal).Select(family => new[]
        {
            Markdown.Code(family.Groups["name"].Value), family.Groups["type"].Value, Labels(family), Markdown.Plain(family.Groups["help"].Value),
        }).ToArray();
        rows.Length.ShouldBe(scrape.Split("# TYPE ").Length - 1);
        return new Markdown().Paragraph("## All metrics").Table(["Name", "Type", "Labels", "Meaning"], rows).ToString();
    }

    private static string Labels(Match family)
    {
        var series = family.Groups["series"].Value;
        series.ShouldNotBeEmpty($"the sample needs a series of {family.Groups["name"]} to show its labels");
        var labels = Label().Matches(series).GroupBy(label => label.Groups[1].Value, label => label.Groups[2].Value).Where(label => label.Key != "le");
        return string.Join("; ", labels.Select(label =>
            Markdown.Code(label.Key) + (s_openLabels.Contains(label.Key) ? "" : $": {string.Join(", ", label.Distinct().Order(StringComparer.Ordinal))}")));
    }

    private static string Scrape()
    {
        using var metrics = new NodeMetrics("1.2.3");
        foreach (var kind in Enum.GetValues<RequestKind>())
            foreach (var mode in Enum.GetValues<RequestMode>())
                foreach (var result in Enum.GetValues<RequestResult>())
                    metrics.ObserveRequest(kind, mode, result, 1);

        metrics.ReadSamplesFrom(() => new NodeSample
        {
            Peers = [new PeerLag("n2", 0, 0, 0, IsUp: true)],
            Tokens = [new("shop")],
            Expiries = [new(IsToken: true, "shop", 0, 1)],
            Cluster = HealthSamples.Electing,
            PartitionsByRole = new Dictionary<string, int> { ["primary"] = 1 },
            NewestSnapshot = DateTime.UnixEpoch,
            Backup = new(1, 0, IsInconsistent: false, HasIncrements: true) { Copy = new(1, 0, HasFailed: false) },
            Storage = new StorageStatistics(14, 0, 0, 19, 0, 0, [new(15, 100)], 0, 0, 0, 0, 0, 0, 25, WritePressure.None),
        });
        return Encoding.UTF8.GetString(metrics.ExportText().Span);
    }

    [GeneratedRegex(@"# HELP (?<name>\S+) (?<help>.*)\n# TYPE \S+ (?<type>\w+)\n(?<series>(?:[^#\n].*\n)*)")]
    private static partial Regex Family();

    [GeneratedRegex("(\\w+)=\"([^\"]*)\"")]
    private static partial Regex Label();
}
