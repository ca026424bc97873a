using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Api.Routes;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api;

/// <summary>
/// Admits the writes of the HTTP API before their bodies are read. They can wait in two queues that no primary sees:
/// behind the pipelined requests of their connection, and in the <see cref="ListenerAdmission"/>. Any thread.
/// </summary>
internal sealed class ApiAdmission(ApiContext node)
{
    /// <summary>With fewer writes in progress, a pipeline waits only for its own syncs, which is no overload.</summary>
    public const int MinWrites = 32;

    private readonly ListenerAdmission _window = new(node.Host, node.Clock);

    /// <summary>Each is built once, so that a refusal costs much less than a write.</summary>
    private readonly HttpResponse?[] _refusals = new HttpResponse?[OverloadCause.All.Count];

    /// <summary>Reads, leases and locks always pass.</summary>
    public static bool Covers(Route route) =>
        ReferenceEquals(route, WriteRoutes.Put) || ReferenceEquals(route, WriteRoutes.Delete)
        || ReferenceEquals(route, WriteRoutes.Add) || ReferenceEquals(route, BatchRoute.Route)
        || ReferenceEquals(route, WriteRoutes.Expire) || ReferenceEquals(route, WriteRoutes.Persist);

    /// <summary>Whether a write has waited too long in an overloaded pipeline.</summary>
    public bool TryShed(ApiConnection connection, long bodyBytes) => _window.Writes >= MinWrites
        && connection.TryShed(StandingQueue.TargetNs(node.Host.BaseWriteNs, bodyBytes), node.Clock.BootTimeNs);

    /// <summary>Returns null if the write is refused. It completes on the connection's event loop.</summary>
    public async ValueTask<ListenerAdmission.Turn?> EnterAsync(
        ApiRequest request, Route route, Principal? principal, long bodyBytes)
    {
        var takesSpace = !ReferenceEquals(route, WriteRoutes.Delete);
        var flow = WriteFlow.Of(request.Connection.Host, principal?.Author, takesSpace);
        var entering = _window.EnterAsync(flow, bodyBytes, request.Calls.Timeout, isRead: false);
        if (entering.IsCompleted) return await entering;
        var queuedNs = node.Clock.BootTimeNs;
        var turn = await entering;
        await request.Connection.YieldAsync();
        var maxWaitNs = StandingQueue.MaxWaitNs((long)request.Calls.Timeout.TotalNanoseconds);
        request.Calls.WaitedNs = Math.Min(maxWaitNs, node.Clock.BootTimeNs - queuedNs);
        return turn;
    }

    /// <summary>Counts a refusal, and returns its response.</summary>
    public HttpResponse Refuse(OverloadCause cause, Principal? principal)
    {
        node.Host.Activity.OnError(principal?.Author, KvError.Overloaded);
        var message = node.Host.NoteOverload(cause, RequestKind.Put);
        return _refusals[cause.Number] ??=
            ApiErrors.Response(new KvException(KvError.Overloaded, message), isWrite: true, node.Names, request: null);
    }
}
