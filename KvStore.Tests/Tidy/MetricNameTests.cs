using System.Text.RegularExpressions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Tidy;

/// <summary>An alert on a metric that does not exist never fires.</summary>
internal sealed partial class MetricNameTests
{
    private static readonly HashSet<string> s_exported =
        [.. SourceFiles.With(".cs").Where(file => file.Path.StartsWith("KvStore.Daemon/Diagnostics/", StringComparison.Ordinal))
            .SelectMany(file => Quoted().Matches(file.Text)).Select(match => match.Groups[1].Value)];

    [TestCase("packaging/monitoring/alerts.yml")]
    [TestCase("packaging/monitoring/alerts-test.yml")]
    [TestCase("packaging/monitoring/board.json")]
    public void Only_metrics_that_kvd_exports_are_named(string path)
    {
        var text = File.ReadAllText(Path.Combine(SourceFiles.Root, path));
        Name().Count(text).ShouldBeGreaterThan(5);
        Unknown(text).ShouldBeEmpty();
    }

    [TestCase("docs/how-to")]
    [TestCase("docs/runbooks")]
    public void The_guides_name_only_metrics_that_kvd_exports(string folder)
    {
        var text = string.Concat(Directory.GetFiles(Path.Combine(SourceFiles.Root, folder)).Select(File.ReadAllText));
        Name().IsMatch(text).ShouldBeTrue();
        Unknown(text).ShouldBeEmpty();
    }

    [TestCase("rate(kvd_request_duration_seconds_bucket[5m])", 0)]
    [TestCase("kvd_wal_size_bytes > 0 and kvd_wall_size_bytes == 0", 1)]
    [TestCase("kvd_partitions_count", 1)]
    public void An_unknown_name_is_found(string text, int count) => Unknown(text).Count().ShouldBe(count);

    /// <summary>A histogram has three series for each name.</summary>
    private static IEnumerable<string> Unknown(string text) =>
        Name().Matches(text).Select(match => match.Value).Distinct()
            .Where(name => !s_exported.Contains(name) && !s_exported.Contains(OfHistogram().Replace(name, "_seconds")));

    [GeneratedRegex("\"(kvd_[a-z_]+)\"")]
    private static partial Regex Quoted();

    [GeneratedRegex("kvd_[a-z_]+")]
    private static partial Regex Name();

    [GeneratedRegex("_seconds_(bucket|sum|count)$")]
    private static partial Regex OfHistogram();
}
