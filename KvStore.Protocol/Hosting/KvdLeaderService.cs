using KvStore.Protocol.Client;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace KvStore.Protocol.Hosting;

/// <summary>
/// A background service that runs only on the instance that holds a lock. The others wait, and one of them takes over
/// when the leader stops or dies. Register it with <c>AddHostedService</c>.
/// </summary>
/// <param name="key">The key of the lock.</param>
/// <param name="options">Its <see cref="LockOptions.Wait"/> is ignored: the service waits until the host stops.</param>
public abstract class KvdLeaderService(IKvClient client, string key, ILogger logger, LockOptions? options = null)
    : BackgroundService
{
    /// <summary>Keeps a request that always fails from making the lock change hands in a tight loop.</summary>
    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(1);

    protected IKvClient Client => client;

    /// <summary>
    /// Does the leader's work. After a lost lock, whatever this throws, or after a <see cref="KvException"/>, the
    /// service waits for the lock again, and calls this again. Any other end releases the lock and ends the service,
    /// as for a background service.
    /// </summary>
    /// <param name="held">Protect writes with its <see cref="KvLock.Check"/> or <see cref="KvLock.Fence"/>.</param>
    /// <param name="cancellation">Is cancelled when the lock is lost, or the host stops.</param>
    protected abstract Task LeadAsync(KvLock held, CancellationToken cancellation);

    protected sealed override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var waiting = (options ?? new LockOptions()) with { Wait = null };
        while (true)
        {
            var held = await client.LockAsync(key, waiting, stoppingToken).ConfigureAwait(false)
                ?? throw Require.NoResult(nameof(client.LockAsync));
            try
            {
                logger.Leading(key, held.Fence);
                var (interruption, failure) = await LeadOnceAsync(held, stoppingToken).ConfigureAwait(false);
                if (interruption is null || stoppingToken.IsCancellationRequested) return;
                logger.NoLongerLeading(key, interruption, failure);
            }
            finally
            {
                // A loss has been logged, and a lock that is not released expires.
                await held.ReleaseAsync(CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            await Task.Delay(s_pause, stoppingToken).ConfigureAwait(false);
        }
    }

    /// <summary>Returns what has interrupted the work, or null if it has ended by itself.</summary>
    private async Task<(string? Reason, Exception? Failure)> LeadOnceAsync(KvLock held, CancellationToken stopping)
    {
        using var leading = CancellationTokenSource.CreateLinkedTokenSource(held.Lost, stopping);
        try
        {
            await LeadAsync(held, leading.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (held.LostReason is not null || stopping.IsCancellationRequested)
        {
            // The work has stopped as it was told to.
        }
        catch (KvException failure)
        {
            // A failed check or an outage reaches the work before a renewal notices it.
            return (failure.Message, null);
        }
        catch (Exception failure) when (held.LostReason is not null)
        {
            // Some libraries, such as the gRPC client, report a cancellation with an exception of their own.
            return (held.LostReason, failure);
        }

        return (held.LostReason, null);
    }
}
