using System.Diagnostics;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>The span of a request, with the tags of OpenTelemetry's database conventions. It has no key, value or message, which may be confidential.</summary>
internal static class RequestActivity
{
    private static readonly ActivitySource s_source = new(KvClient.ActivitySourceName);

    public static bool HasListeners => s_source.HasListeners();

    /// <summary>Returns null if the request is not sampled, or is the client's own: a renewal, a poll or a fetch of the topology.</summary>
    public static Activity? Start<TBody>(in TBody body)
        where TBody : struct, IRequestBody
    {
        if (body is OtherRequest && body.Type != FrameType.Scan) return null;
        var operation = body.Type switch
        {
            FrameType.Get => "get",
            FrameType.Scan => "scan",
            _ => "write",
        };
        return s_source.StartActivity($"kvd {operation}", ActivityKind.Client)?.SetTag("db.system.name", "kvd").SetTag("db.operation.name", operation);
    }

    public static void Fail(Activity activity, KvException failure)
    {
        activity.SetStatus(ActivityStatusCode.Error).SetTag("error.type", failure.Code.Name());
        if (failure.Outcome != Outcome.None) activity.SetTag("kvd.outcome", failure.Outcome.Name());
    }

    public static TraceContext ContextOf(Activity activity) => TraceContext.Of(activity.Context);
}
