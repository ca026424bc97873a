using KvStore.Core.Node.Etcd;
using KvStore.Daemon.Etcd.Transport;

namespace KvStore.Daemon.Etcd;

/// <summary>Repeats a step of a call that has begun, and that its client cannot resume.</summary>
internal static class StepRetry
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(100);

    /// <summary>Repeats a step through an outage. As on etcd, only a stream that requires a leader ends then.</summary>
    public static async Task<T> RetryAsync<T>(this EtcdExchange exchange, Func<Task<T>> step, CancellationToken end)
    {
        while (true)
        {
            try
            {
                return await step();
            }
            catch (EtcdException failure) when (IsTransient(failure, exchange))
            {
                await Task.Delay(s_pause, end);
            }
        }
    }

    private static bool IsTransient(EtcdException failure, EtcdExchange exchange) => failure.Kind switch
    {
        EtcdFailure.NoLeader => !(exchange.IsStream && exchange.RequiresLeader),
        EtcdFailure.TooManyRequests => true,
        _ => failure.Code == GrpcCode.Unavailable,
    };
}
