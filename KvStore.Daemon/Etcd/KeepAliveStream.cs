using System.Threading.Channels;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Daemon.Etcd.Transport;

namespace KvStore.Daemon.Etcd;

/// <summary>
/// The method LeaseKeepAlive. A client renews all its leases on one stream, and the primary holds a renewal for up to 250 ms. So many run at a time, and are
/// answered in order.
/// </summary>
internal static class KeepAliveStream
{
    private const int MaxInFlight = 1024;

    public static async Task ServeAsync(EtcdBackend node, EtcdExchange exchange)
    {
        using var end = exchange.LinkEnd();
        var renewals = Channel.CreateBounded<Task<LeaseResponse>>(MaxInFlight);
        var started = new Queue<Task>();
        var reading = ReadAsync();
        var probing = exchange.RequiresLeader ? EndWithoutLeaderAsync() : Task.CompletedTask;
        try
        {
            while (await renewals.Reader.WaitToReadAsync(end.Token))
            {
                while (renewals.Reader.TryRead(out var renewal))
                {
                    if (!renewal.IsCompleted) await exchange.FlushAsync();
                    await exchange.WriteAsync(await renewal);
                }

                await exchange.FlushAsync();
            }
        }
        finally
        {
            // Renewals use the exchange's memory, so none may outlive it.
            await end.CancelAsync();
            await reading;
            await Task.WhenAll([probing, .. started]).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        async Task EndWithoutLeaderAsync()
        {
            await node.Started.WaitAsync(end.Token);
            await node.Leader.AwaitLossAsync(end.Token);
            renewals.Writer.TryComplete(EtcdException.NoLeader);
        }

        async Task ReadAsync()
        {
            try
            {
                while (await renewals.Writer.WaitToWriteAsync(end.Token) && await exchange.ReadAsync<LeaseId>(end.Token) is { } request)
                {
                    while (started.TryPeek(out var oldest) && oldest.IsCompleted) _ = started.Dequeue();
                    var renewal = node.CallAsync(exchange, new EtcdCall { LeaseKeepAlive = request }, LeaseResponse.Parser);
                    started.Enqueue(renewal);
                    renewals.Writer.TryWrite(renewal);
                }

                renewals.Writer.TryComplete();
            }
            catch (Exception failure)
            {
                renewals.Writer.TryComplete(failure);
            }
        }
    }
}
