using KvStore.Core.Node.Etcd.Messages;
using KvStore.Daemon.Etcd.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Etcd.Watching;

/// <summary>What a <see cref="WatchStream"/> needs of its client and of the node.</summary>
internal interface IWatchCall
{
    /// <inheritdoc cref="EtcdExchange.EndsWithLastWatch"/>
    bool EndsWithLastWatch { get; }

    /// <summary>Asks the caller's token as it is now.</summary>
    bool MayRead(KeyRange keys);

    /// <inheritdoc cref="EtcdAccess.IsHidden"/>
    bool IsHidden(HistoryChange change);

    bool TryReserve(long bytes);

    void Release(long bytes);

    /// <summary>Returns null after the last request.</summary>
    ValueTask<WatchRequest?> ReadAsync(CancellationToken end);

    ValueTask WriteAsync(WatchResponse response, long revision, ulong term);

    ValueTask FlushAsync();

    /// <summary>Asks the confirmed primary.</summary>
    /// <param name="reserved">Gets the bytes that are reserved for the reply. Without it, none are.</param>
    Task<HistoryReply> HistoryAsync(HistoryRequest request, Action<int>? reserved);
}

internal sealed class WatchCall(EtcdBackend node, EtcdExchange exchange) : IWatchCall
{
    public bool EndsWithLastWatch => exchange.EndsWithLastWatch;

    public bool MayRead(KeyRange keys) => node.Access.MayWatch(exchange, keys);

    public bool IsHidden(HistoryChange change) => EtcdAccess.IsHidden(exchange, change);

    public bool TryReserve(long bytes) => exchange.Reservation.TryAdd(bytes);

    public void Release(long bytes) => exchange.Reservation.Release(bytes);

    public ValueTask<WatchRequest?> ReadAsync(CancellationToken end) => exchange.ReadAsync<WatchRequest>(end);

    public ValueTask WriteAsync(WatchResponse response, long revision, ulong term)
    {
        response.Header = node.Header(revision, term);
        return exchange.WriteAsync(response);
    }

    public ValueTask FlushAsync() => exchange.FlushAsync();

    public Task<HistoryReply> HistoryAsync(HistoryRequest request, Action<int>? reserved) =>
        node.HistoryAsync(reserved is null ? null : exchange, request, reserved);
}
