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
/// </remarks>
internal sealed class WaitQueue(EtcdBackend node, EtcdExchange exchange, QueueCalls calls)
{
    /// <summary>The TTL in seconds of the lease that etcd grants for a call without one.</summary>
    private const long DefaultTtl = 60;

    private static readonly TimeSpan s_retryPause = TimeSpan.FromMilliseconds(100);

    /// <summary>How long an error waits for the withdrawal, which continues afterwards.</summary>
    private static readonly TimeSpan s_withdrawalWait = TimeSpan.FromSeconds(2);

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
            var entered = await RetryAsync(exchange, () => EnterAsync(lease, value), end.Token);
            return await AwaitTurnAsync(entered, end.Token);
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

    /// <summary>Repeats a step through an outage. As on etcd, only a stream that requires a leader ends then.</summary>
    public static async Task<T> RetryAsync<T>(EtcdExchange exchange, Func<Task<T>> step, CancellationToken end)
    {
        while (true)
        {
            try
            {
                return await step();
            }
            catch (EtcdException failure) when (IsTransient(failure, exchange))
            {
                await Task.Delay(s_retryPause, end);
            }
        }
    }

    private static bool IsTransient(EtcdException failure, EtcdExchange exchange) => failure.Kind switch
    {
        EtcdFailure.NoLeader => !(exchange.IsStream && exchange.RequiresLeader),
        EtcdFailure.TooManyRequests => true,
        _ => failure.Code == GrpcCode.Unavailable,
    };

    private async Task<long> GrantAsync()
    {
        var grant = EtcdMethods.Grant(new LeaseGrantRequest { TTL = DefaultTtl });
        return (await node.CallAsync(exchange, grant, LeaseResponse.Parser)).ID;
    }

    private async Task<TxnResponse> EnterAsync(long lease, ByteString? value)
    {
        exchange.MustFinish = true;
        try
        {
            return await node.CallAsync(exchange, calls.Enter(lease, value), TxnResponse.Parser);
        }
        finally
        {
            exchange.MustFinish = false;
        }
    }

    private async Task<(LeaderKey, ResponseHeader)> AwaitTurnAsync(TxnResponse entered, CancellationToken end)
    {
        var place = calls.PlaceIn(entered, out var isOwner);

        // The caller may rely on the ownership that its lease had before this call.
        if (isOwner && !entered.Succeeded) return (place, entered.Header);
        try
        {
            var header = isOwner ? entered.Header : await AwaitPredecessorsAsync(place, end);
            end.ThrowIfCancellationRequested();
            return (place, header);
        }
        catch (Exception failure) when (failure is EtcdException or OperationCanceledException)
        {
            var withdrawal = node.UndoAsync(QueueCalls.Withdraw(entered), exchange.Login?.Principal?.Author);
            await withdrawal.WaitAsync(s_withdrawalWait, CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
    }

    /// <summary>Each waiter watches only the key before its own, so a release wakes one.</summary>
    private async Task<ResponseHeader> AwaitPredecessorsAsync(LeaderKey place, CancellationToken end)
    {
        while (true)
        {
            var seen = await RetryAsync(
                exchange, () => node.CallAsync(exchange, calls.ReadPredecessor(place), TxnResponse.Parser), end);
            if (!seen.Succeeded) throw new EtcdException(GrpcCode.Unknown, "mutex: session is expired");
            if (seen.Responses[0].ResponseRange.Kvs is not [var last]) return seen.Header;
            end.ThrowIfCancellationRequested();
            var predecessor = new RangeRequest { Key = last.Key };
            await RetryAsync(exchange, () => ChangeWaiter.NextAsync(node, predecessor, seen.Header.Revision, end), end);
        }
    }
}
