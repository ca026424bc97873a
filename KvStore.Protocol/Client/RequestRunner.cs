using System.Runtime.CompilerServices;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>Carries one request through as many attempts as <see cref="RetryPolicy"/> and its deadline allow.</summary>
internal sealed class RequestRunner(Router router, WriteIds ids, TimeProvider timers)
{
    /// <exception cref="KvException">The request failed; for a write with its outcome.</exception>
    public ValueTask<T> RunAsync<TBody, T>(
        TBody body, Func<ReadOnlySpan<byte>, T> decode, Target target, Deadline deadline, TraceContext trace, CancellationToken cancellation)
        where TBody : struct, IRequestBody => RequestTelemetry.HasListeners
        ? RunObservedAsync(body, decode, target, deadline, trace, cancellation)
        : RunAttemptsAsync(body, decode, target, deadline, trace, telemetry: null, cancellation);

    private async ValueTask<T> RunObservedAsync<TBody, T>(
        TBody body, Func<ReadOnlySpan<byte>, T> decode, Target target, Deadline deadline, TraceContext trace, CancellationToken cancellation)
        where TBody : struct, IRequestBody
    {
        using var telemetry = RequestTelemetry.Start(body);
        try
        {
            return await RunAttemptsAsync(body, decode, target, deadline, trace, telemetry, cancellation).ConfigureAwait(false);
        }
        catch (KvException failure) when (telemetry is not null)
        {
            telemetry.Failure = failure;
            throw;
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<T> RunAttemptsAsync<TBody, T>(
        TBody body, Func<ReadOnlySpan<byte>, T> decode, Target target, Deadline deadline, TraceContext trace,
        RequestTelemetry? telemetry, CancellationToken cancellation)
        where TBody : struct, IRequestBody
    {
        if (trace.IsNone) trace = RequestTelemetry.ContextOf(body);
        var policy = new RetryPolicy(body.Type.HasEffect(), body.IsRepeatable);
        NodeChannel? avoid = null;
        while (true)
        {
            if (cancellation.IsCancellationRequested) throw new KvException(KvError.Cancelled, "cancelled by the caller", policy.Outcome);
            var channel = router.Choose(target, policy.Attempts, avoid);
            telemetry?.OnAttempt(channel, target.Partition, router.Table);
            var reply = channel?.Ready() is { } ready
                ? await ready.SendAsync(body, decode, deadline, trace, cancellation).ConfigureAwait(false)
                : await ConnectAndSendAsync(channel, body, decode, deadline, trace, router.AnyOpenConnection, cancellation).ConfigureAwait(false);
            if (reply.Ok) return reply.Value;
            Learn(reply.Error, target);
            var isOutside = IsOutsideCluster(reply.Error);
            if (isOutside) channel!.PassBy();
            var mayRetry = policy.MayRetry(reply, out var pauseMs) || (isOutside && IsAnotherLeft(target, channel));
            if (!mayRetry || !policy.HasTimeAfter(pauseMs, deadline.RemainingMs, reply.Error?.Code == KvError.Overloaded))
                throw ToException(reply, policy.OutcomeOf(reply));

            // Another node would only forward the write to the same primary.
            avoid = reply.Error is { IsPrimaryOverloaded: true } ? null : channel;
            if (pauseMs > 0) await Pause(pauseMs, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Waits before a retry. Returns false if the caller has cancelled.</summary>
    public async ValueTask<bool> TryPauseAsync(int pauseMs, CancellationToken cancellation)
    {
        await Pause(pauseMs, cancellation).ConfigureAwait(false);
        return !cancellation.IsCancellationRequested;
    }

    /// <summary>Makes a single attempt, for requests that are addressed to one particular node.</summary>
    public async ValueTask<T> RunAtAsync<TBody, T>(
        NodeChannel channel, TBody body, Func<ReadOnlySpan<byte>, T> decode, Deadline deadline, CancellationToken cancellation)
        where TBody : struct, IRequestBody
    {
        var reply = await ConnectAndSendAsync(channel, body, decode, deadline, default, substitute: null, cancellation).ConfigureAwait(false);
        return reply.Ok ? reply.Value : throw ToException(reply, new RetryPolicy(hasEffect: body.Type.HasEffect()).OutcomeOf(reply));
    }

    /// <summary>Makes a single attempt of a read that names the member which must answer. Another node forwards it if that member cannot be reached.</summary>
    /// <param name="node">0 = any node.</param>
    public async ValueTask<T> RunOnceAsync<T>(ushort node, OtherRequest body, Func<ReadOnlySpan<byte>, T> decode, Deadline deadline)
    {
        var channel = router.ChooseMember(node);

        // After a failback, all watches dial that member together. Until a handshake is done, another node forwards.
        var detour = channel?.TryReconnect() == true ? router.AnyOpenConnection() : null;
        var reply = detour is not null
            ? await detour.SendAsync(body, decode, deadline, default, default).ConfigureAwait(false)
            : await ConnectAndSendAsync(channel, body, decode, deadline, default, router.AnyOpenConnection, default)
                .ConfigureAwait(false);
        if (reply.Ok) return reply.Value;
        if (detour is null && IsOutsideCluster(reply.Error)) channel!.PassBy();
        router.Refresh();
        throw ToException(reply, Outcome.None);
    }

    private static async ValueTask<Reply<T>> ConnectAndSendAsync<TBody, T>(
        NodeChannel? channel, TBody body, Func<ReadOnlySpan<byte>, T> decode, Deadline deadline, TraceContext trace, Func<NodeConnection?>? substitute,
        CancellationToken cancellation)
        where TBody : struct, IRequestBody
    {
        if (channel is null) return Reply<T>.Failed(KvError.Unreachable, "no node answers", sent: false);
        var (connection, failure) = await channel.ConnectAsync(deadline, cancellation, substitute).ConfigureAwait(false);
        if (connection is not null) return await connection.SendAsync(body, decode, deadline, trace, cancellation).ConfigureAwait(false);
        var failed = Reply<T>.Failed(failure?.Code ?? KvError.Unreachable, failure?.Message ?? "the connection closed at once", sent: false);
        return failed with { DialFailure = failure };
    }

    /// <summary>Whether a node has refused because it serves no partition: it has no cluster, or is quarantined.</summary>
    private static bool IsOutsideCluster(ErrorReply? error) => error
        is { Code: KvError.NotInitialized }
        or { Code: KvError.Unavailable, Partition: null, Retryable: true, Outcome: not Outcome.Unknown };

    private void Learn(ErrorReply? error, in Target target)
    {
        if (error is { Code: KvError.IdExpired, CurrentRevision: { } now }) ids.Observe(now);
        if (router.Table is not { } table) return;
        var partition = error?.Partition ?? target.Partition;
        var knowsLeader = error is { Leader: > 0 };
        if (partition is { } known && (knowsLeader || error is { Code: KvError.NotLeader })) table.LearnLeader(known, error!.Leader);
        if (!knowsLeader) router.Refresh();
    }

    /// <summary>Whether another endpoint is worth trying. A node without a cluster says nothing about the client's other endpoints.</summary>
    private bool IsAnotherLeft(in Target target, NodeChannel? asked) => router.Choose(target, 0, asked) is { IsPreferable: true };

    private async ValueTask Pause(int pauseMs, CancellationToken cancellation)
    {
        try
        {
            await Task.Delay(TimeSpan.FromMilliseconds(pauseMs), timers, cancellation).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The next attempt checks the cancellation.
        }
    }

    private KvException ToException<T>(in Reply<T> reply, Outcome outcome) => reply.Error is { } error
        ? new KvException(error, outcome)
        : reply.Failure == KvError.Unreachable && router.IsLockedOut
        ? new KvException(KvError.Unauthorized, "the cluster no longer has the key of this connection string", outcome)
        {
            HasOtherKey = true,
            Advice = "ask the operator for a new connection string",
        }
        : new KvException(reply.Failure, reply.Message, outcome)
        {
            HasOtherKey = reply.DialFailure?.HasOtherKey == true,
            Advice = reply.DialFailure?.Advice ?? "",
        };
}
