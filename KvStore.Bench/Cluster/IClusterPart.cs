using System.CommandLine;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Cluster;

/// <summary>A part of `cluster` or `workloads`. It starts its own clusters, so it can run alone.</summary>
internal interface IClusterPart
{
    /// <summary>The word that selects it in `--parts`.</summary>
    string Name { get; }

    /// <summary>The options that it reads, beside the common ones.</summary>
    IReadOnlyList<Option> Options { get; }

    /// <summary>Measures, and writes its progress to standard error.</summary>
    Task<IReadOnlyList<ReportRow>> RunAsync(ParseResult arguments, CancellationToken cancellation);
}
