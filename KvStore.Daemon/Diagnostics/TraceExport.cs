using System.Diagnostics;
using KvStore.Core.Io;
using KvStore.Core.Node.Tracing.Runtime;
using KvStore.Core.Timelines;
using KvStore.Daemon.Config;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;
using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;

namespace KvStore.Daemon.Diagnostics;

/// <summary>Turns ended requests into spans, and sends them to a collector by OTLP over HTTP. If its queue is full, it drops spans.</summary>
internal sealed class TraceExport : IDisposable
{
    /// <summary>A span takes about a kilobyte.</summary>
    private const int MaxQueuedSpans = 4_096;

    private const string TraceHeaders = "OTEL_EXPORTER_OTLP_TRACES_HEADERS";
    private const int DelayMs = 1_000;

    /// <summary>A stopping node waits so long for its last export.</summary>
    private const int ShutdownMs = 500;

    private readonly IClock _clock;
    private readonly HttpClient _http;
    private readonly ActivitySource _source;
    private readonly TracerProvider _provider;

    /// <param name="endpoint">The whole URL for traces.</param>
    /// <exception cref="ConfigException">One of OpenTelemetry's variables is invalid.</exception>
    public TraceExport(Uri endpoint, string node, IClock clock, ILogger log)
    {
        // The nodes of `kvd dev` share a process, and a provider takes the spans of all sources with its name.
        (_clock, _source) = (clock, new ActivitySource($"KvStore.Node.{node}"));
#pragma warning disable CA2000 // The client owns its handlers, the provider its processor, and that the exporter.
        var transport = CollectorHandler.TransportTo(endpoint, Environment.GetEnvironmentVariable);
        _http = new HttpClient(new CollectorHandler(transport, log)) { Timeout = RetryTime };
        _provider = Sdk.CreateTracerProviderBuilder()
            .ConfigureResource(resource => resource.AddService("kvd", serviceVersion: BuildInfo.Version, serviceInstanceId: node))
            .ConfigureResource(resource => resource.AddEnvironmentVariableDetector())
            .AddSource(_source.Name)
            .SetSampler(new AlwaysOnSampler())
            .AddProcessor(new BatchActivityExportProcessor(ExporterTo(endpoint, log), MaxQueuedSpans, DelayMs))
            .Build();
#pragma warning restore CA2000
    }

    /// <summary>How long an export is repeated. A batch that the collector never takes must not block others.</summary>
    public static TimeSpan RetryTime => TimeSpan.FromMinutes(5);

    public void Add(TracedRequest request)
    {
        var (times, trace) = (request.Times, request.Trace);
        var arrived = DateTimeOffset.UtcNow.AddTicks((times.ArrivedNs - _clock.BootTimeNs) / TimeSpan.NanosecondsPerTick);
        _ = ActivityContext.TryParse($"00-{trace.TraceId:x32}-{trace.SpanId:x16}-01", null, isRemote: true, out var parent);
        using var span = _source.StartActivity($"kvd {request.Operation}", ActivityKind.Server, parent, startTime: arrived);
        if (span is null) return;
        span.SetTag("db.system.name", "kvd")
            .SetTag("db.operation.name", request.Operation)
            .SetTag("kvd.consistency", request.Consistency)
            .SetTag("kvd.partition", (int?)request.Partition?.Value)
            .SetTag("kvd.token", request.Author?.TokenName is { Length: > 0 } token ? token : null)
            .SetTag("client.address", request.Author?.Host)
            .SetEndTime(arrived.UtcDateTime.AddTicks((times.AnsweredNs - times.ArrivedNs) / TimeSpan.NanosecondsPerTick));
        if (request.Error != KvError.None) span.SetTag("db.response.status_code", request.Error.Name());
        if (request.Error is not (KvError.None or KvError.ConditionFailed or KvError.NotFound))
            span.SetStatus(ActivityStatusCode.Error).SetTag("error.type", request.Error.Name());
        foreach (var step in request.Steps)
        {
            var begun = arrived.AddMicroseconds(step.AtUs);
            using var child = _source.StartActivity(NameOf(step, request), ActivityKind.Internal, span.Context, startTime: begun);
            child?.SetTag("kvd.node", request.NameOf(step.Node))
                .SetTag("kvd.peer", step.To == 0 ? null : request.NameOf(step.To))
                .SetTag("kvd.wal.records", step.Records == 0 ? null : (long)step.Records)
                .SetEndTime(begun.UtcDateTime.AddMicroseconds(step.TookUs));
        }
    }

    public void Dispose()
    {
        _provider.Shutdown(ShutdownMs);
        _provider.Dispose();
        _source.Dispose();
        _http.Dispose();
    }

    private LoggingExporter ExporterTo(Uri endpoint, ILogger log)
    {
        var options = new OtlpExporterOptions
        {
            Endpoint = endpoint,
            Protocol = OtlpExportProtocol.HttpProtobuf,
            HttpClientFactory = () => _http,
        };

        // The SDK reads the variables for one kind of signal only if it builds the processor itself.
        if (Environment.GetEnvironmentVariable(TraceHeaders) is { Length: > 0 } headers) options.Headers = headers;
        try
        {
            return new LoggingExporter(options, log);
        }
        catch (ArgumentException)
        {
            throw new ConfigException(
                $"OTEL_EXPORTER_OTLP_HEADERS and {TraceHeaders} must be NAME=VALUE,NAME=VALUE, with distinct names");
        }
    }

    private static string NameOf(in TimelineStep step, TracedRequest request) => step.Kind switch
    {
        StepKind.Search => "find primary",
        StepKind.Way or StepKind.Elsewhere => "forward",
        StepKind.Queue => "queue",
        StepKind.Fsync => "WAL sync",
        StepKind.Confirmation => request.IsWrite ? "replication" : "read barrier",
        StepKind.Read => "read",
        _ => request.IsWrite ? "apply" : "read",
    };

    /// <summary>The SDK reports a failure only to an event source, which a native program does not have.</summary>
    private sealed class LoggingExporter(OtlpExporterOptions options, ILogger log) : OtlpTraceExporter(options)
    {
        private readonly string _collector = options.Endpoint.GetLeftPart(UriPartial.Path);

        public override ExportResult Export(in Batch<Activity> activityBatch)
        {
            var result = base.Export(activityBatch);
            if (result == ExportResult.Failure)
                log.LogWarning("the trace export to {Collector} has failed, and its spans are lost: check that it takes OTLP over HTTP", _collector);
            return result;
        }
    }
}
