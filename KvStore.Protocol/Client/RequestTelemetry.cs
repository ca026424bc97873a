using System.Diagnostics;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>
/// The span and the measurements of one request, with the tags of OpenTelemetry's database conventions. They have no
/// key, value or message, which may be confidential.
/// </summary>
internal sealed class RequestTelemetry(string operation) : IDisposable
{
    private static readonly ActivitySource s_source = new(KvClient.ActivitySourceName);

    private readonly Activity? _span = s_source.StartActivity($"kvd {operation}", ActivityKind.Client);
    private readonly long _started = Stopwatch.GetTimestamp();
    private string? _address;
    private int _attempts;

    public static bool HasListeners => s_source.HasListeners() || ClientMetrics.HasListeners;

    public KvException? Failure { get; set; }

    /// <summary>Makes the request's span the current activity, if a listener wants one.</summary>
    public static RequestTelemetry? Start<TBody>(in TBody body)
        where TBody : struct, IRequestBody => OperationOf(body) is { } operation ? new(operation) : null;

    /// <summary>Returns the context of the request's own span, or else of the application's current activity.</summary>
    public static TraceContext ContextOf<TBody>(in TBody body)
        where TBody : struct, IRequestBody =>
        Activity.Current is { } current && OperationOf(body) is not null ? TraceContext.Of(current.Context) : default;

    /// <param name="channel">Null if no node can be tried now.</param>
    public void OnAttempt(NodeChannel? channel, ushort? partition, RoutingTable? table)
    {
        _attempts++;
        _address = channel?.Address ?? _address;
        if (_span is not { IsAllDataRequested: true } || channel is null) return;
        var member = table?.Topology.Members.FirstOrDefault(member => table.ChannelOf(member.Node) == channel);
        _span.SetTag("kvd.node", member?.Name).SetTag("kvd.partition", (int?)partition);
    }

    public void Dispose()
    {
        var tags = Tags();
        ClientMetrics.OnRequest(Stopwatch.GetElapsedTime(_started), _attempts - 1, tags);
        if (_span is null) return;
        foreach (var (name, value) in tags) _span.SetTag(name, value);
        if (Failure is { Outcome: not Outcome.None }) _span.SetTag("kvd.outcome", Failure.Outcome.Name());
        if (IsError) _span.SetStatus(ActivityStatusCode.Error);
        _span.Dispose();
    }

    /// <summary>A failed condition is an ordinary answer: a lost race, a lock that is held, or a bound.</summary>
    private bool IsError => Failure is { Code: not KvError.ConditionFailed };

    /// <summary>Null for the client's own requests: a renewal, a poll or a fetch of the topology.</summary>
    private static string? OperationOf<TBody>(in TBody body)
        where TBody : struct, IRequestBody => body.Type switch
        {
            FrameType.Scan => "scan",
            _ when body is OtherRequest => null,
            FrameType.Get => "get",
            _ => "write",
        };

    private TagList Tags()
    {
        var tags = new TagList { { "db.system.name", "kvd" }, { "db.operation.name", operation } };
        if (_address is not null && HostPort.TryParse(_address, out var server))
        {
            tags.Add("server.address", server.Host);
            tags.Add("server.port", server.Port);
        }
        else if (_address is not null) tags.Add("server.address", _address);

        if (Failure is not null) tags.Add("db.response.status_code", Failure.Code.Name());
        if (IsError) tags.Add("error.type", Failure!.Code.Name());
        return tags;
    }
}
