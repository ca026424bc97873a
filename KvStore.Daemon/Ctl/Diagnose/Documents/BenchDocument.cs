using System.Text;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Diagnose.Load;
using KvStore.Daemon.Measurement;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Diagnose.Documents;

/// <summary>What a load run measured.</summary>
internal static class BenchDocument
{
    public const string Schema = "kvd.bench/1";

    private static readonly Fields<LatencyHistogram> s_latency = new Fields<LatencyHistogram>()
        .Add("p50", Shape.Fraction(digits: 1), latencies => latencies.QuantileNs(0.50) / 1000.0, "median")
        .Add("p95", Shape.Fraction(digits: 1), latencies => latencies.QuantileNs(0.95) / 1000.0, "95th percentile")
        .Add("p99", Shape.Fraction(digits: 1), latencies => latencies.QuantileNs(0.99) / 1000.0, "99th percentile")
        .Add("p999", Shape.Fraction(digits: 1), latencies => latencies.QuantileNs(0.999) / 1000.0, "99.9th percentile")
        .Add("max", Shape.Fraction(digits: 1), latencies => latencies.MaxNs / 1000.0, "maximum");

    private static readonly Fields<BenchResult> s_fields = new Fields<BenchResult>()
        .Add("ops", Shape.Count, run => run.Ops, "operations that succeeded")
        .Add("seconds", Shape.Fraction(digits: 3), run => run.Elapsed.TotalSeconds, "duration of the run")
        .Add("ops_per_second", Shape.Fraction(digits: 1), run => run.OpsPerSecond, "successful operations per second")
        .Add("errors", Shape.Map(Shape.Count), run => run.Errors, "failed operations, by error name")
        .Add("latency_us", s_latency.Object, run => run.Latencies, "latency of successful operations, in microseconds")
        .Add("client_cpu", Shape.Fraction(digits: 3), run => run.ClientCpu,
            "the load generator's share of the host's CPU, 0 to 1")
        .Add("at_a_time", Shape.Integer, run => run.Plan.Loops, "maximum number of requests in flight")
        .Add("connections", Shape.Integer, run => run.Plan.Connections, "connections per node, shared by all requests")
        .Add("rate", Shape.Integer.OrNull(), run => run.Plan.Rate,
            "operations scheduled per second; latency counts from the scheduled start; null without --rate");

    private static readonly (string Label, double Quantile)[] s_quantiles =
        [("p50", 0.50), ("p95", 0.95), ("p99", 0.99), ("p99.9", 0.999)];

    public static DocumentWriter Json(BenchResult result) => s_fields.Json(Schema, result);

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

    public static string JsonSchema() => s_fields.JsonSchema(Schema, "The result of a benchmark.");

    private static string Load(LoadPlan plan)
    {
        var connections = $"over {HumanText.Count(plan.Connections)} {(plan.Connections == 1 ? "connection" : "connections")} to each node";
        return plan.Rate is { } rate
            ? $"{HumanText.Count(rate)} per second, at most {HumanText.Count(plan.Loops)} at a time, {connections}"
            : $"{HumanText.Count(plan.Loops)} at a time, {connections}";
    }

    private static string Spoken(long ns) => SpokenDuration.Of(TimeSpan.FromTicks(ns / TimeSpan.NanosecondsPerTick));
}
