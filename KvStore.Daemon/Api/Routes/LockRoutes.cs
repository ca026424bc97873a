using System.Text;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api.Routes;

/// <summary>Locks, the same as those of `kvctl lock`: a record, and a lease that has the record's key as its name.</summary>
internal static class LockRoutes
{
    private static readonly Parameter<TimeSpan> s_wait = Parameters.Wait with { Meaning = "how long to wait for the lock, at most 5m; default: one attempt" };

    public static Route Acquire { get; } = new("POST", "/v1/locks/{key}", "lock", "Acquires a lock.", AcquireAsync)
    {
        Parameters = [LeaseRoutes.Ttl, s_wait, Parameters.Key, Parameters.Timeout],
        Body = (Success.Bytes, "tells operators who holds the lock; default: the client's address"),
        MaxBodyBytes = LeaseInfo.ValueBytes,
        Successes =
        [
            new(200, "the lock's lease and fencing token", (Success.Json, [LeaseDocument.Schema]))
            {
                Headers = [("ETag", "the revision of the lock's record, for a check in a batch")],
            },
        ],
    };

    public static Route Renew { get; } = new("PUT", "/v1/locks/{key}", "renewLock", "Renews a lock, if the lease still holds it.", RenewAsync)
    {
        Parameters = LeaseRoutes.OfExisting,
        Successes = WriteRoutes.Applied,
    };

    public static Route Release { get; } = new("DELETE", "/v1/locks/{key}", "unlock", "Releases a lock.", LeaseRoutes.Revoke.Serve)
    {
        Parameters = LeaseRoutes.OfExisting,
        Successes = WriteRoutes.Applied,
    };

    private static async ValueTask<HttpResponse> AcquireAsync(ApiRequest request)
    {
        var wait = request.Get(s_wait) ?? TimeSpan.Zero;
        if (await TryAcquireAsync(request) is { } held) return held;
        if (wait > TimeSpan.Zero && await WaitAsync(request, wait) is { } later) return later;
        if (await request.Calls.GetAsync(request.Key, ReadConsistency.Local) is { Found: true, Lease: 0 })
            throw new KvException(KvError.ConditionFailed, "the key has a record that is not a lock") { Advice = "use another key, or delete the record" };
        throw new KvException(KvError.ConditionFailed, "the lock is held")
        {
            Advice = "wait for it, as with wait=30s. GET /v1/keys/KEY shows its holder",
        };
    }

    /// <summary>Tries again whenever the key has no record. Returns null when the wait is over.</summary>
    private static async Task<HttpResponse?> WaitAsync(ApiRequest request, TimeSpan wait)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(request.Connection.Closing);
        stop.CancelAfter(wait);
        HttpResponse? held = null;
        await request.FollowAsync(
            request.Key, new WatchOptions { IsKey = true, IsQueued = true },
            async update => update.Records.Count > 0 || (held = await TryAcquireAsync(request, hasWaited: true)) is null, stop.Token);

        // The watch may have been without its primary when the time ran out.
        return held ?? (request.Connection.HasEnded ? throw ApiErrors.Closing() : await TryAcquireAsync(request, hasWaited: true));
    }

    private static async Task<HttpResponse?> TryAcquireAsync(ApiRequest request, bool hasWaited = false)
    {
        var (lease, sentMs) = (LeaseRoutes.NewLease(request), Environment.TickCount64);
        var holder = request.Body.IsEmpty ? Encoding.UTF8.GetBytes($"{request.Connection.Origin} over HTTP") : request.Body;
        var put = new WriteOperation(WriteKind.Put, request.Key, holder, Condition: WriteCondition.IfAbsent) { Lease = lease.Id };
        try
        {
            var revision = (await request.Calls.WriteAsync([LeaseRoutes.GrantOf(lease), put]))[0].Revision;

            // A proxy drops the answer to a client that has ended its wait, so that client could not release the lock.
            if (hasWaited && request.Connection.HasEnded)
                throw new KvException(KvError.Cancelled, "the client has ended its wait, so the node releases the lock", Outcome.Unknown);
            return LeaseRoutes.Granted(lease with { Keys = 1, Fence = revision.Ticks, Value = holder }, sentMs) with { Headers = [EntityTag.Header(revision)] };
        }
        catch (KvException failure) when (failure.Code == KvError.ConditionFailed)
        {
            return null;
        }
        catch (KvException failure) when (failure.Outcome == Outcome.Unknown)
        {
            _ = request.Node.AbandonedLocks.ReleaseAsync(request.Calls, lease);
            throw;
        }
    }

    /// <summary>The lease outlives a record that was deleted or replaced, so a renewal of the lease alone would not show that the lock is held.</summary>
    private static async ValueTask<HttpResponse> RenewAsync(ApiRequest request)
    {
        var id = LeaseRoutes.IdOf(request);
        var record = await request.Calls.GetAsync(request.Key, ReadConsistency.Quorum);
        if (!record.Found || record.Lease != id)
            throw new KvException(KvError.ConditionFailed, "this lease does not hold the lock") { Advice = "stop the work that the lock protects" };
        var check = new WriteOperation(WriteKind.Check, request.Key, Condition: WriteCondition.IfRevision(record.Revision));
        return await WriteRoutes.ApplyAsync(request, WriteOperation.Renew(request.Key, id), check);
    }
}
