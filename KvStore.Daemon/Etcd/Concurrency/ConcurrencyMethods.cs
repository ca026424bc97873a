using Google.Protobuf;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Daemon.Etcd.Transport;
using KvStore.Daemon.Etcd.Watching;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Etcd.Concurrency;

/// <summary>The services Lock and Election. They make ordinary calls with the caller's token, and keep no state of their own.</summary>
internal static class ConcurrencyMethods
{
    public static async ValueTask<IMessage> LockAsync(EtcdBackend node, EtcdExchange exchange, LockRequest request)
    {
        var (place, header) = await new WaitQueue(node, exchange, new QueueCalls(request.Name)).AcquireAsync(request.Lease, value: null);
        return new LockResponse { Header = header, Key = place.Key };
    }

    public static async ValueTask<IMessage> UnlockAsync(EtcdBackend node, EtcdExchange exchange, UnlockRequest request)
    {
        var delete = new EtcdCall { DeleteRange = new DeleteRangeRequest { Key = request.Key } };
        return new EmptyResponse { Header = (await node.CallAsync(exchange, delete, DeleteRangeResponse.Parser)).Header };
    }

    public static async ValueTask<IMessage> CampaignAsync(EtcdBackend node, EtcdExchange exchange, CampaignRequest request)
    {
        var (place, header) = await new WaitQueue(node, exchange, new QueueCalls(request.Name)).AcquireAsync(request.Lease, request.Value);
        return new CampaignResponse { Header = header, Leader = place };
    }

    public static async ValueTask<IMessage> ProclaimAsync(EtcdBackend node, EtcdExchange exchange, LeaderUpdate request)
    {
        var response = await node.CallAsync(exchange, QueueCalls.Proclaim(LeaderOf(request), request.Value), TxnResponse.Parser);
        return response.Succeeded ? new EmptyResponse { Header = response.Header } : throw new EtcdException(GrpcCode.Unknown, "election: not leader");
    }

    public static async ValueTask<IMessage> ResignAsync(EtcdBackend node, EtcdExchange exchange, LeaderUpdate request) =>
        new EmptyResponse { Header = (await node.CallAsync(exchange, QueueCalls.Leave(LeaderOf(request)), TxnResponse.Parser)).Header };

    public static async ValueTask<IMessage> LeaderAsync(EtcdBackend node, EtcdExchange exchange, LeaderRequest request) =>
        await ReadLeaderAsync(node, exchange, new QueueCalls(request.Name)) is { Kv: not null } response
            ? response
            : throw new EtcdException(GrpcCode.Unknown, "election: no leader");

    /// <summary>Sends the leader, each value that it proclaims, and then the next leader.</summary>
    public static async Task ObserveAsync(EtcdBackend node, EtcdExchange exchange)
    {
        var queue = new QueueCalls((await exchange.ReadAsync<LeaderRequest>() ?? new LeaderRequest()).Name);
        using var end = exchange.LinkEnd();
        for (var sent = (KeyValue?)null; ;)
        {
            var leader = await exchange.RetryAsync(() => ReadLeaderAsync(node, exchange, queue), end.Token);
            for (var follows = true; follows;)
            {
                await SendAsync(leader);
                var keys = leader.Kv is null ? queue.Owner : new RangeRequest { Key = leader.Kv.Key };
                var changes = await exchange.RetryAsync(() => ChangeWaiter.NextAsync(node, keys, leader.Header.Revision, end.Token), end.Token);
                var own = changes.TakeWhile(change => !change.Record.IsDeletion && change.Key.AsSpan().SequenceEqual(changes[0].Key)).ToList();
                foreach (var change in own)
                {
                    var header = node.Header(change.Record.ModRevision, leader.Header.RaftTerm);
                    await SendAsync(leader = new LeaderResponse { Header = header, Kv = KeyValues.Of(change.Key, change.Record) });
                }

                follows = own.Count > 0 && changes.Skip(own.Count).All(change => !change.Record.IsDeletion);
            }

            async Task SendAsync(LeaderResponse response)
            {
                if (response.Kv is null || response.Kv.Equals(sent)) return;
                if (!node.Access.MayWatch(exchange, EtcdKeys.RangeOf(response.Kv.Key.Span))) throw EtcdException.PermissionDenied;
                sent = response.Kv;
                await exchange.WriteAsync(response);
                await exchange.FlushAsync();
            }
        }
    }

    private static LeaderKey LeaderOf(LeaderUpdate request) =>
        request.Leader ?? throw new EtcdException(GrpcCode.Unknown, "\"leader\" field must be provided");

    private static async Task<LeaderResponse> ReadLeaderAsync(EtcdBackend node, EtcdExchange exchange, QueueCalls queue)
    {
        var owner = await node.CallAsync(exchange, new EtcdCall { Range = queue.Owner }, RangeResponse.Parser);
        return new LeaderResponse { Header = owner.Header, Kv = owner.Kvs.FirstOrDefault() };
    }
}
