using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Daemon.Etcd.Transport;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Etcd;

/// <summary>
/// The method Range. It fetches a large response in parts, all at the first one's revision, and passes each on before it asks
/// for the next. So no node holds more than a part.
/// </summary>
internal static class RangeMethod
{
    public static async Task ServeAsync(EtcdBackend node, EtcdExchange exchange)
    {
        var call = new EtcdCall { Range = await exchange.ReadAsync<RangeRequest>() ?? new RangeRequest(), Part = RangePart.First };
        var left = 0L;
        await FetchAsync();
        while (call is not null)
        {
            // Part of the response has left, so an overload or an election must not cut it off.
            using var end = exchange.LinkEnd();
            end.CancelAfter(Limits.StalledConnectionMs);
            try
            {
                await exchange.RetryAsync(FetchAsync, end.Token);
            }
            catch (OperationCanceledException waiting) when (waiting.CancellationToken == end.Token)
            {
                throw EtcdException.TimedOut;
            }
        }

        async Task<long> FetchAsync()
        {
            await node.CallAsync(exchange, call, TakeAsync);
            return left;
        }

        async ValueTask TakeAsync(ReadOnlyMemory<byte> encoded, RangeRest? rest)
        {
            var after = call.Part == RangePart.First ? rest?.Bytes ?? 0 : left - encoded.Length;
            if (after < 0 || (after == 0) != (rest is null)) throw new EtcdException(GrpcCode.Internal, "kvd: the parts of the range do not match");
            await (call.Part == RangePart.First && rest is null
                ? exchange.WriteAsync(encoded, RangeResponse.Parser)
                : exchange.WritePartAsync(encoded, after));
            (left, call) = (after, rest is null ? null : new EtcdCall { Range = rest.Next, Part = RangePart.Later });
        }
    }
}
