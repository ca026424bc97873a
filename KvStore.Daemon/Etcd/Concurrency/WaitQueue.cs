using System.Diagnostics;
using Google.Protobuf;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Daemon.Etcd.Transport;
using KvStore.Daemon.Etcd.Watching;

namespace KvStore.Daemon.Etcd.Concurrency;

/// <summary>Waits for a lock or an election on behalf of one call.</summary>
/// <remarks>
/// A call that fails must leave no key. Its caller would become the owner without knowing it, for as long as it renews
/// its lease. So the call writes only after it has reached a primary, stays through an outage from then on, and
/// withdraws its key if it fails.
///
/// Calls with the same lease share a key, and no node knows their order: a node that was paused runs an abandoned call
/// after its repeat. So only the call that has written the key last can withdraw it, and a call that still waits
/// reclaims the key by writing it again. A withdrawal of a shared key leaves time for that.
/// </remarks>
internal sealed class WaitQueue(EtcdBackend node, EtcdExchange exchange, QueueCalls calls)
{
    /// <summary>The TTL in seconds of the lease that etcd grants for a call without one.</summary>
    private const long DefaultTtl = 60;

    /// <summary>How long an error waits for the withdrawal, which continues afterwards.</summary>
    private static readonly TimeSpan s_withdrawalWait = TimeSpan.FromSeconds(2);

    /// <summary>Two calls that both wait reclaim their key in turn, each once in this time.</summary>
    private static readonly TimeSpan s_reclaimPause = TimeSpan.FromMilliseconds(500);

    /// <summary>If no call has reclaimed a key so long after a write, no other one waits.</summary>
    private static readonly TimeSpan s_reclaimTimeout = TimeSpan.FromMilliseconds(1_500);

    private readonly Stopwatch _sinceWrite = new();

    /// <summary>Takes a place in the queue, or keeps the one that the lease has, and waits until it is the first.</summary>
    /// <param name="value">Null leaves the value of an existing key as it is.</param>
    public async Task<(LeaderKey Place, ResponseHeader Header)> AcquireAsync(long lease, ByteString? value)
    {
        using var left = exchange.LinkEnd();
        using var end = CancellationTokenSource.CreateLinkedTokenSource(left.Token, node.Waiters.Stopping);
        if (exchange.Timeout is { } timeout) end.CancelAfter(TimeSpan.FromDays(Math.Min(timeout.TotalDays, 40)));
        if (lease == 0) lease = await GrantAsync();
        else await node.CallAsync(exchange, calls.Probe(lease), RangeResponse.Parser);
        node.Waiters.Add();
        try
        {
            end.Token.ThrowIfCancellationRequested();
            var entered = await exchange.RetryAsync(() => WriteAsync(calls.Enter(lease, value)), end.Token);
            return await AwaitTurnAsync(entered, value, end.Token);
        }
        catch (OperationCanceledException) when (!left.IsCancellationRequested)
        {
            var isStopping = node.Waiters.Stopping.IsCancellationRequested;
            throw isStopping ? EtcdException.Stopped : EtcdException.DeadlineExceeded;
        }
        finally
        {
            node.Waiters.Remove();
        }
    }

    private async Task<long> GrantAsync()
    {
        var grant = EtcdMethods.Grant(new LeaseGrantRequest { TTL = DefaultTtl });
        return (await node.CallAsync(exchange, grant, LeaseResponse.Parser)).ID;
    }

    private static EtcdException SessionExpired => new(GrpcCode.Unknown, "mutex: session is expired");

    private async Task<TxnResponse> WriteAsync(EtcdCall call)
    {
        exchange.MustFinish = true;
        try
        {
            var response = await node.CallAsync(exchange, call, TxnResponse.Parser);
            _sinceWrite.Restart();
            return response;
        }
        finally
        {
            exchange.MustFinish = false;
        }
    }

    private async Task<(LeaderKey, ResponseHeader)> AwaitTurnAsync(
        TxnResponse written, ByteString? value, CancellationToken end)
    {
        try
        {
            while (true)
            {
                var place = calls.PlaceIn(written, out var isOwner);

                // Another call with this lease has made it the owner. Return even after a cancellation, because a
                // withdrawal would take away a lock that the client relies on.
                if (isOwner && IsShared(written)) return (place, written.Header);
                var header = isOwner ? written.Header : await AwaitPredecessorsAsync(place, written, end);
                end.ThrowIfCancellationRequested();
                if (!isOwner) RequireWriteRight(place, value);
                if (header is not null) return (place, header);
                await Task.Delay(LeftOf(s_reclaimPause), end);
                var reclaimed = await exchange.RetryAsync(() => WriteAsync(calls.Reclaim(place, value)), end);
                written = reclaimed.Succeeded ? reclaimed : throw SessionExpired;
            }
        }
        catch (Exception failure) when (failure is EtcdException or OperationCanceledException)
        {
            await WithdrawAsync(written).WaitAsync(s_withdrawalWait, CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
    }

    /// <summary>A waiter becomes the owner by a read, which needs no right to write.</summary>
    private void RequireWriteRight(LeaderKey place, ByteString? value)
    {
        var write = calls.Reclaim(place, value);
        node.Access.Authorize(exchange, write, EtcdValidation.Of(write));
    }

    private async Task WithdrawAsync(TxnResponse written)
    {
        var author = exchange.Login?.Principal?.Author;
        if (IsShared(written)) await Task.Delay(LeftOf(s_reclaimTimeout));
        await node.UndoAsync(QueueCalls.Withdraw(written), author);
    }

    /// <summary>Returns null if another call has written the key of the place.</summary>
    /// <remarks>Each waiter watches only its own key and the one before it, so a release wakes one.</remarks>
    private async Task<ResponseHeader?> AwaitPredecessorsAsync(
        LeaderKey place, TxnResponse written, CancellationToken end)
    {
        while (true)
        {
            var seen = await exchange.RetryAsync(
                () => node.CallAsync(exchange, calls.ReadPredecessor(place), TxnResponse.Parser), end);
            if (!seen.Succeeded) throw SessionExpired;
            if (QueueCalls.OwnIn(seen).ModRevision != QueueCalls.OwnIn(written).ModRevision) return null;
            if (seen.Responses[^1].ResponseRange.Kvs is not [var last]) return seen.Header;
            end.ThrowIfCancellationRequested();
            using var watching = CancellationTokenSource.CreateLinkedTokenSource(end);
            var changed = await Task.WhenAny(ChangeAsync(last.Key), ChangeAsync(place.Key));
            await watching.CancelAsync();
            await changed;

            Task ChangeAsync(ByteString key)
            {
                var (keys, after, token) = (new RangeRequest { Key = key }, seen.Header.Revision, watching.Token);
                return exchange.RetryAsync(() => ChangeWaiter.NextAsync(node, keys, after, token), token);
            }
        }
    }

    private static bool IsShared(TxnResponse written) => QueueCalls.OwnIn(written).Version > 1;

    /// <summary>Returns what is left of a time that began with the last write.</summary>
    private TimeSpan LeftOf(TimeSpan time) => TimeSpan.FromTicks(Math.Max(0, (time - _sinceWrite.Elapsed).Ticks));
}
