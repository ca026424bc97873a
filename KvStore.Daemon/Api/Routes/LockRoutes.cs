using System.Globalization;
using System.Text;
using KvStore.Core.Primitives;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Api.Routes;

/// <summary>Locks, the same as those of `kvctl lock`: a record, and a lease that has the record's key as its name.</summary>
internal static class LockRoutes
{
    private static readonly Parameter<TimeSpan> s_wait = Parameters.Wait with { Meaning = "how long to wait for the lock, at most 5m; default: one attempt" };

    private static readonly Parameter<ulong> s_waiter = new(
        "Kvd-Waiter",
        "a random decimal number of 64 bits, new for each acquisition. Requests with the same number and token keep "
            + "one place in the queue; default: one number for the connection",
        "a decimal number from 0 to 18446744073709551615",
        text => ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var id) ? id : null)
    {
        IsHeader = true,
        IsOnlyDescribed = true,
    };

    public static Route Acquire { get; } = new("POST", "/v1/locks/{key}", "lock", "Acquires a lock.", AcquireAsync)
    {
        Parameters = [LeaseRoutes.Ttl, s_wait, Parameters.Key, Parameters.Timeout, s_waiter],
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
        var (wait, waiter) = (request.Get(s_wait) ?? TimeSpan.Zero, request.Get(s_waiter));
        var queuesFirst = wait > TimeSpan.Zero && LetsOthersGoFirst(request);
        if (!queuesFirst && await TryAcquireAsync(request) is { } held) return held;
        if (wait == TimeSpan.Zero) throw Refusal(await request.Calls.GetAsync(request.Key, ReadConsistency.Local));
        if (await WaitAsync(request, wait, waiter) is { } later) return later;

        // The watch may have been without its primary when the time ran out. A failed attempt would enter the log.
        var record = await request.Calls.GetAsync(request.Key, ReadConsistency.Quorum);
        if (request.Connection.HasEnded) throw ApiErrors.Closing();
        if (!record.Found && await TryAcquireAsync(request, hasWaited: true) is { } last) return last;
        request.Node.ContendedLocks[request.Key].OnWaited(request.Key);
        throw Refusal(record);
    }

    /// <summary>A request with a wrong ttl, or without the right, must not learn of that only after its wait.</summary>
    private static bool LetsOthersGoFirst(ApiRequest request)
    {
        var contention = request.Node.ContendedLocks[request.Key];
        if (!contention.TakeTurn(request.Key) || request.Connection.HasEnded) return false;
        using var body = new FrameBuffer();
        WriteOperation[] grant = [LeaseRoutes.GrantOf(LeaseRoutes.NewLease(request))];
        var write = new BatchWrite(grant, WriteMode.Strong, false, default, request.Key.Length);
        write.Encode(body);
        return Authorization.FaultOf(request.Principal, write.Type, body.Written) is null;
    }

    /// <summary>The Python and Node clients tell the two causes apart by the message.</summary>
    private static KvException Refusal(ReadResult record) => record is { Found: true, Lease: 0 }
        ? new KvException(KvError.ConditionFailed, "the key has a record that is not a lock")
        {
            Advice = "use another key, or delete the record",
        }
        : new KvException(KvError.ConditionFailed, "the lock is held")
        {
            Advice = "wait for it, as with wait=30s. GET /v1/keys/KEY shows its holder",
        };

    /// <summary>Tries whenever the key has no record. Returns null when the wait is over.</summary>
    private static async Task<HttpResponse?> WaitAsync(ApiRequest request, TimeSpan wait, ulong? waiter)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(request.Connection.Closing);
        stop.CancelAfter(wait);

        // Clients with different tokens may choose the same id, or share a proxy's connection.
        var name = $"{request.Principal.Token?.Name} {waiter ?? (request.Connection.Waiter ??= RandomId.Next())}";
        var id = StableHash.Of(Encoding.UTF8.GetBytes(name));
        var options = new WatchOptions { IsKey = true, IsQueued = true, Waiter = id };
        HttpResponse? held = null;
        await request.FollowAsync(request.Key, options, TakeAsync, stop.Token);
        return held;

        async Task<bool> TakeAsync(WatchUpdate update)
        {
            if (update.Records.Count > 0) request.Node.ContendedLocks[request.Key].OnWaited(request.Key);
            else held = await TryAcquireAsync(request, hasWaited: true);
            return held is null;
        }
    }

    private static async Task<HttpResponse?> TryAcquireAsync(ApiRequest request, bool hasWaited = false)
    {
        if (hasWaited) request.Connection.RequireRights();
        var (lease, sentMs) = (LeaseRoutes.NewLease(request), Environment.TickCount64);
        var holder = request.Body.IsEmpty ? Encoding.UTF8.GetBytes($"{request.Connection.Origin} over HTTP") : request.Body;
        var put = new WriteOperation(WriteKind.Put, request.Key, holder, Condition: WriteCondition.IfAbsent) { Lease = lease.Id };
        try
        {
            var revision = (await request.Calls.WriteAsync([LeaseRoutes.GrantOf(lease), put]))[0].Revision;
            request.Connection.Waiter = null;

            // A proxy drops the answer to a client that has ended its wait, so that client could not release the lock.
            if (hasWaited && request.Connection.HasEnded)
                throw new KvException(KvError.Cancelled, "the client has ended its wait, so the node releases the lock", Outcome.Unknown);
            var held = lease with { Keys = 1, Fence = revision.Ticks, Value = holder, IsLock = true };
            return LeaseRoutes.Granted(held, sentMs) with { Headers = [EntityTag.Header(revision)] };
        }
        catch (KvException failure) when (failure.Code == KvError.ConditionFailed)
        {
            request.Node.ContendedLocks[request.Key].OnWaited(request.Key);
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
