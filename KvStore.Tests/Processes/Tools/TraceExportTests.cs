using System.Diagnostics;
using KvStore.Protocol.Client;
using KvStore.Tests.Processes.Etcd;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Tools;

/// <summary>The setting tracing.otlp_endpoint.</summary>
[TestFixture]
[Parallelizable]
internal sealed class TraceExportTests
{
    private const string Parent = "00f067aa0ba902b7";

    private OtlpReceiver _collector = null!;
    private KvdCluster _cluster = null!;

    [OneTimeSetUp]
    public void Start()
    {
        _collector = new OtlpReceiver();
        _cluster = NewCluster(_collector.Url, slow: "0s", isSecured: true);
    }

    [OneTimeTearDown]
    public void Stop()
    {
        _cluster.Dispose();
        _collector.Dispose();
    }

    [Test]
    public async Task A_forwarded_etcd_put_has_its_steps_under_the_callers_span()
    {
        var secret = _cluster.Secret("dns", "--prefix", "{etcd}");
        using var first = await _cluster.Etcd().LogInAsync("dns", secret);
        var primary = await _cluster.EtcdPrimaryAsync(first.Token);
        using var etcd = await _cluster.Etcd((primary + 1) % 3).LogInAsync("dns", secret);
        var trace = $"{ActivityTraceId.CreateRandom()}";
        etcd.Headers.Add("traceparent", $"00-{trace}-{Parent}-01");

        // A step that lies within the error of the nodes' times is left out, so this collects the steps of several puts.
        string[] expected = ["forward", "queue", "WAL sync", "replication", "apply"];
        await Eventually.HoldsAsync(async () =>
        {
            await etcd.PutAsync("secret-key", "secret-value");
            return !expected.Except(_collector.Spans.Where(span => span.Trace == trace).Select(span => span.Name)).Any();
        });

        var put = await SpanAsync(trace, "kvd put");
        (put.Parent, put.Tags["kvd.token"], put.Tags["client.address"], put.IsError).ShouldBe((Parent, "dns", "127.0.0.1", false));
        await Eventually.HoldsAsync(() => _collector.Spans.Any(step =>
            step.Trace == trace && step.Tags.GetValueOrDefault("kvd.node") == _cluster.Nodes[primary].Name
            && _collector.Spans.Any(span => span.Name == "kvd put" && span.Id == step.Parent)));
        _collector.Bodies.ShouldAllBe(body => !body.Contains("secret-", StringComparison.Ordinal));
    }

    [Test]
    public async Task Only_sampled_HTTP_requests_are_exported_and_a_failed_condition_is_no_error()
    {
        using var http = _cluster.Client(0, _cluster.Secret("web", "--all-keys"));
        var (unsampled, sampled) = ($"{ActivityTraceId.CreateRandom()}", $"{ActivityTraceId.CreateRandom()}");
        (await http.SendAsync("PUT /v1/keys/k", "v", $"traceparent: 00-{unsampled}-{Parent}-00")).Expect(200);
        (await http.SendAsync("PUT /v1/keys/k", "v", "traceparent: malformed")).Expect(200);
        (await http.SendAsync("PUT /v1/keys/k", "v", $"traceparent: 00-{sampled}-{Parent}-01", "If-None-Match: *")).Expect(412);
        var put = await SpanAsync(sampled, "kvd put");
        (put.IsError, put.Tags["db.response.status_code"]).ShouldBe((false, "condition_failed"));
        _collector.Spans.ShouldNotContain(span => span.Trace == unsampled);
    }

    [Test]
    public async Task A_refused_export_is_repeated_with_the_name_and_headers_of_the_variables()
    {
        using var http = _cluster.Client(0, _cluster.Secret("again", "--all-keys"));
        var trace = $"{ActivityTraceId.CreateRandom()}";
        _collector.Refusals.Enqueue(503);
        (await http.SendAsync("PUT /v1/keys/k", "v", $"traceparent: 01-{trace}-{Parent}-01-later-fields")).Expect(200);
        (await SpanAsync(trace, "kvd put")).Parent.ShouldBe(Parent);
        _collector.Keys.ShouldAllBe(key => key == "for traces");
        _collector.Bodies.ShouldAllBe(body => body.Contains("kvd-shop", StringComparison.Ordinal));
    }

    [Test]
    public async Task The_client_passes_its_context_on([Values] bool hasOwnSpans)
    {
        using var root = new Activity("test") { ActivityTraceFlags = ActivityTraceFlags.Recorded }.Start();
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => hasOwnSpans && source.Name == KvClient.ActivitySourceName,
            Sample = (ref options) => options.Parent.TraceId == root.TraceId ? ActivitySamplingResult.AllDataAndRecorded : ActivitySamplingResult.None,
        };
        ActivitySource.AddActivityListener(listener);
        var token = $"shop-{(hasOwnSpans ? 1 : 2)}";
        await using var client = await KvClient.ConnectAsync(_cluster.TokenFor(token));
        await client.GetAsync($"{token}/k");
        await client.ScanRecordsAsync($"{token}/").ToListAsync();
        (await SpanAsync($"{root.TraceId}", "kvd get")).Tags["kvd.token"].ShouldBe(token);
        await SpanAsync($"{root.TraceId}", "kvd scan");
    }

    [Test]
    public async Task A_slow_request_is_logged_with_its_client_and_trace_and_a_dead_collector_is_reported()
    {
        using var cluster = NewCluster($"http://127.0.0.1:{KvdBinary.FreePort()}", slow: "1ms", isSecured: false);
        using var http = cluster.Client();
        var trace = $"{ActivityTraceId.CreateRandom()}";
        await Eventually.HoldsAsync(async () =>
        {
            (await http.SendAsync("PUT /v1/keys/k", new string('v', 1 << 20), $"traceparent: 00-{trace}-{Parent}-00")).Expect(200);
            return cluster.Nodes[0].Log.Contains("the trace export to http://127.0.0.1:", StringComparison.Ordinal);
        });
        cluster.Nodes[0].Log.ShouldMatch($@"slow: strong put, .*; client anonymous from 127\.0\.0\.1 port \d+; trace {trace}");
        cluster.Nodes[0].Stop().ShouldBe(0);
    }

    private static KvdCluster NewCluster(string collector, string slow, bool isSecured) => new(ClusterOptions.Etcd with
    {
        IsSecured = isSecured,
        Variables = new Dictionary<string, string>
        {
            ["KVD_TRACING__OTLP_ENDPOINT"] = collector,
            ["KVD_LIMITS__SLOW_REQUEST"] = slow,
            ["OTEL_SERVICE_NAME"] = "kvd-shop",
            ["OTEL_EXPORTER_OTLP_HEADERS"] = "api-key=general",
            ["OTEL_EXPORTER_OTLP_TRACES_HEADERS"] = "api-key=for%20traces",
        },
    });

    private async Task<OtlpReceiver.Span> SpanAsync(string trace, string name)
    {
        await Eventually.HoldsAsync(() => _collector.Spans.Any(IsIt));
        return _collector.Spans.First(IsIt);

        bool IsIt(OtlpReceiver.Span span) => span.Trace == trace && span.Name == name;
    }
}
