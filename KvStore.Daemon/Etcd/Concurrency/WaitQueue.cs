using Google.Protobuf;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Daemon.Etcd.Transport;
using KvStore.Daemon.Etcd.Watching;

namespace KvStore.Daemon.Etcd.Concurrency;

/// <summary>Waits for a lock or an election on behalf of one call.</summary>
internal sealed class WaitQueue(EtcdBackend node, EtcdExchange exchange, QueueCalls calls)
{
    /// <summary>The TTL in seconds of the lease that etcd grants for a call without one.</summary>
    private const long DefaultTtl = 60;

    private static readonly TimeSpan s_retryPause = TimeSpan.FromMilliseconds(100);

    /// <summary>Takes a place in the queue, or keeps the one that the lease has, and waits until it is the first.</summary>
    /// <param name="value">Null leaves the value of an existing key as it is.</param>
    public async Task<(LeaderKey Place, ResponseHeader Header)> AcquireAsync(long lease, ByteString? value)
    {
        if (lease == 0) lease = (await node.CallAsync(exchange, EtcdMethods.Grant(new LeaseGrantRequest { TTL = DefaultTtl }), LeaseResponse.Parser)).ID;
        var entered = await node.CallAsync(exchange, calls.Enter(lease, value), TxnResponse.Parser);
        var place = calls.PlaceIn(entered, out var isOwner);
        return (place, isOwner ? entered.Header : await AwaitTurnAsync(place));
    }

    /// <summary>Repeats a step while the cluster has no primary, because a client waits through that on etcd, too.</summary>
    public static async Task<T> RetryAsync<T>(EtcdExchange exchange, Func<Task<T>> step, CancellationToken end)
    {
        while (true)
        {
            try
            {
                return await step();
            }
            catch (EtcdException failure) when (failure.Kind is EtcdFailure.TimedOut or EtcdFailure.TooManyRequests
                || (failure.Kind == EtcdFailure.NoLeader && !exchange.RequiresLeader))
            {
                await Task.Delay(s_retryPause, end);
            }
        }
    }

    /// <summary>Each waiter watches only the key before its own, so a release wakes one.</summary>
    private async Task<ResponseHeader> AwaitTurnAsync(LeaderKey place)
    {
        using var end = exchange.LinkEnd();
        if (exchange.Timeout is { } timeout) end.CancelAfter(TimeSpan.FromDays(Math.Min(timeout.TotalDays, 40)));
        try
        {
            while (true)
            {
                var seen = await RetryAsync(exchange, () => node.CallAsync(exchange, calls.ReadPredecessor(place), TxnResponse.Parser), end.Token);
                if (!seen.Succeeded) throw new EtcdException(GrpcCode.Unknown, "mutex: session is expired");
                end.Token.ThrowIfCancellationRequested();
                if (seen.Responses[0].ResponseRange.Kvs is not [var last]) return seen.Header;
                var predecessor = new RangeRequest { Key = last.Key };
                await RetryAsync(exchange, () => ChangeWaiter.NextAsync(node, predecessor, seen.Header.Revision, end.Token), end.Token);
            }
        }
        catch (Exception failure) when (failure is EtcdException or OperationCanceledException)
        {
            // Otherwise the caller would become the owner without knowing it, for as long as it renews its lease.
            var isLate = end.IsCancellationRequested && exchange.Timeout is not null && !exchange.Connection.Closing.IsCancellationRequested;
            exchange.IsCleaningUp = true;
            await ((Task)node.CallAsync(exchange, QueueCalls.Leave(place), TxnResponse.Parser)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (isLate) throw EtcdException.DeadlineExceeded;
            throw;
        }
    }
}
