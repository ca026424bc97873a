using System.Net;

namespace KvStore.Protocol.Links;

/// <summary>
/// Connects to the first address of a host that accepts (RFC 8305, section 5). The next attempt starts when one fails, or after 250 ms. The earlier attempts
/// continue meanwhile.
/// </summary>
internal static class HappyEyeballs
{
    private static readonly TimeSpan s_attemptDelay = TimeSpan.FromMilliseconds(250);

    /// <param name="addresses">At least one.</param>
    /// <param name="connect">Makes one attempt.</param>
    /// <param name="cancellation">Ends all attempts.</param>
    /// <returns>The only connection that stays open. If all attempts fail, this throws the first failure that is not a timeout, because it says more.</returns>
    public static async Task<(T Connection, IPEndPoint Remote)> ConnectAsync<T>(
        IReadOnlyList<IPEndPoint> addresses, Func<IPEndPoint, CancellationToken, Task<T>> connect, CancellationToken cancellation)
        where T : IDisposable
    {
        using var race = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        List<Task<(T Connection, IPEndPoint Remote)>> running = [], failed = [];
        try
        {
            for (var next = 0; next < addresses.Count || running.Count > 0;)
            {
                if (next < addresses.Count) running.Add(AttemptAsync(addresses[next++], race.Token));
                Task any = Task.WhenAny(running);
                await any.WaitAsync(next < addresses.Count ? s_attemptDelay : Timeout.InfiniteTimeSpan, cancellation)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                cancellation.ThrowIfCancellationRequested();
                if (running.Find(attempt => attempt.IsCompleted) is not { } ended) continue;
                running.Remove(ended);
                if (ended.IsCompletedSuccessfully) return await ended.ConfigureAwait(false);
                failed.Add(ended);
            }

            return await (failed.Find(attempt => attempt.IsFaulted) ?? failed[0]).ConfigureAwait(false);
        }
        finally
        {
            race.Cancel();
            foreach (var loser in running.Concat(failed)) _ = DiscardAsync(loser);
        }

        async Task<(T, IPEndPoint)> AttemptAsync(IPEndPoint address, CancellationToken lost) => (await connect(address, lost).ConfigureAwait(false), address);

        static async Task DiscardAsync(Task<(T Connection, IPEndPoint Remote)> attempt)
        {
            await ((Task)attempt).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (attempt.IsCompletedSuccessfully) attempt.Result.Connection.Dispose();
        }
    }
}
