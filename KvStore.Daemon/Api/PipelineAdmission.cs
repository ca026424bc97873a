using KvStore.Core.Node.Replicas.Writes;
using KvStore.Daemon.Api.Routes;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api;

/// <summary>
/// Refuses writes that have waited too long behind pipelined requests, where no primary sees them. Any thread.
/// </summary>
internal sealed class PipelineAdmission(ApiContext node)
{
    /// <summary>With fewer writes in progress, a pipeline waits only for its own syncs, which is no overload.</summary>
    public const int MinWrites = 32;

    private const string Reason = "too many writes are queued on the connection";

    private int _writes;

    /// <summary>It is built once, so that a refusal costs much less than a write.</summary>
    public HttpResponse Refusal =>
        field ??= ApiErrors.Response(new KvException(KvError.Overloaded, Reason), isWrite: true, node.Names, request: null);

    /// <summary>Reads, leases and locks always pass.</summary>
    public static bool Covers(Route route) =>
        ReferenceEquals(route, WriteRoutes.Put) || ReferenceEquals(route, WriteRoutes.Delete)
        || ReferenceEquals(route, WriteRoutes.Add) || ReferenceEquals(route, BatchRoute.Route);

    /// <summary>After true, the caller must call <see cref="End"/>.</summary>
    public bool TryBegin(ApiConnection connection, long bodyBytes)
    {
        if (Volatile.Read(ref _writes) >= MinWrites && connection.MeasureWaitNs(node.Clock.BootTimeNs)
            > WriteBacklog.TargetNsFor(int.CreateSaturating(bodyBytes), node.Host.BaseWriteNs))
        {
            node.Host.NoteShedding();
            node.Host.NoteOverload(Reason);
            return false;
        }

        Interlocked.Increment(ref _writes);
        return true;
    }

    public void End() => Interlocked.Decrement(ref _writes);
}
