using System.Text;
using KvStore.Daemon.Ctl.Diagnose.Load;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Health;

namespace KvStore.Daemon.Ctl.Diagnose.Documents;

/// <summary>What a load run measured.</summary>
internal static class BenchDocument
{
    public const string Schema = "kvd.bench/1";

    private static readonly (string Field, string Label, double Quantile)[] s_quantiles =
        [("p50", "p50", 0.50), ("p95", "p95", 0.95), ("p99", "p99", 0.99), ("p999", "p99.9", 0.999)];

    public static DocumentWriter Json(BenchResult result)
    {
        var document = new DocumentWriter(Schema, ok: true)
            .Wide("ops", (ulong)result.Ops)
            .Fraction("seconds", result.Elapsed.TotalSeconds, digits: 3)
            .Fraction("ops_per_second", result.OpsPerSecond, digits: 1);
        document.Json.WriteStartObject("errors");
        foreach (var (code, count) in result.Errors.OrderBy(e => e.Key, StringComparer.Ordinal)) document.Wide(code, (ulong)count);
        document.Json.WriteEndObject();
        document.Json.WriteStartObject("latency_us");
        foreach (var (field, _, quantile) in s_quantiles) document.Fraction(field, result.Latencies.QuantileNs(quantile) / 1000.0, digits: 1);
        document.Fraction("max", result.Latencies.MaxNs / 1000.0, digits: 1);
        document.Json.WriteEndObject();
        return document.Fraction("client_cpu", result.ClientCpu, digits: 3)
            .Number("at_a_time", result.Plan.Loops)
            .Number("connections", result.Plan.Connections)
            .Number("rate", result.Plan.Rate);
    }

    public static string Text(BenchResult result)
    {
        var text = new StringBuilder();
        var rate = HumanText.Count((long)result.OpsPerSecond);
        text.Append(HumanText.Invariant($"{HumanText.Count(result.Ops)} operations in {result.Elapsed.TotalSeconds:F1} s: {rate} per second\n"));
        var latencies = s_quantiles.Select(q => $"{q.Label} {Spoken(result.Latencies.QuantileNs(q.Quantile))}");
        text.Append($"latency: {string.Join(", ", latencies)}, max {Spoken(result.Latencies.MaxNs)}\n");
        text.Append($"load: {Load(result.Plan)}\n");
        text.Append(result.Errors.Count == 0 ? "errors: none\n" : "errors:\n");
        foreach (var (code, count) in result.Errors.OrderBy(e => e.Key, StringComparer.Ordinal)) text.Append($"  {code} {HumanText.Count(count)}\n");
        text.Append($"this client used {HumanText.Percent(result.ClientCpu)} of the host's CPU\n");
        return text.ToString();
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The result of a benchmark.",
        [
            new("ops", Shape.Wide, "operations that succeeded"),
            new("seconds", Shape.Number, "duration of the run"),
            new("ops_per_second", Shape.Number, "successful operations per second"),
            new("errors", Shape.Map(Shape.Wide), "failed operations, by error name"),
            new("latency_us", Shape.Object(
                new Field("p50", Shape.Number, "median"),
                new Field("p95", Shape.Number, "95th percentile"),
                new Field("p99", Shape.Number, "99th percentile"),
                new Field("p999", Shape.Number, "99.9th percentile"),
                new Field("max", Shape.Number, "maximum")), "latency of successful operations, in microseconds"),
            new("client_cpu", Shape.Number, "the load generator's share of the host's CPU, 0 to 1"),
            new("at_a_time", Shape.Integer, "maximum number of requests in flight"),
            new("connections", Shape.Integer, "connections per node, shared by all requests"),
            new("rate", Shape.Integer.OrNull(), "operations scheduled per second; latency counts from the scheduled start; null without --rate"),
        ]);

    private static string Load(LoadPlan plan)
    {
        var connections = $"over {HumanText.Count(plan.Connections)} {(plan.Connections == 1 ? "connection" : "connections")} to each node";
        return plan.Rate is { } rate
            ? $"{HumanText.Count(rate)} per second, at most {HumanText.Count(plan.Loops)} at a time, {connections}"
            : $"{HumanText.Count(plan.Loops)} at a time, {connections}";
    }

    private static string Spoken(long ns) => SpokenDuration.Of(TimeSpan.FromTicks(ns / TimeSpan.NanosecondsPerTick));
}
