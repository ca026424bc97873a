using System.Collections.Concurrent;

namespace KvStore.Bench.Coordination;

/// <summary>A watch or a registration. It calls <paramref name="OnReady"/> when it is established.</summary>
internal sealed record Job(Action OnReady, CancellationToken Stop)
{
    /// <summary>Waits until the next renewal is due. Returns false if the job is stopped.</summary>
    public async Task<bool> AwaitRenewalAsync()
    {
        await Task.Delay(ICoordinationClient.RenewalPeriod, Stop)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return !Stop.IsCancellationRequested;
    }
}

/// <summary>Jobs that run until this is disposed. One that has failed throws then, and so fails the run.</summary>
/// <param name="stop">Also stops them.</param>
internal sealed class Jobs(CancellationToken stop = default) : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = CancellationTokenSource.CreateLinkedTokenSource(stop);
    private readonly ConcurrentQueue<Task> _running = new();

    public CancellationToken Stop => _stop.Token;

    /// <summary>Returns when the job is established.</summary>
    public async Task StartAsync(Func<Job, Task> run)
    {
        var ready = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Task running = RunAsync(run, new Job(() => ready.TrySetResult(), _stop.Token));
        _running.Enqueue(running);
        await await Task.WhenAny(ready.Task, running);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_running);
        _stop.Dispose();
    }

    private static async Task RunAsync(Func<Job, Task> run, Job job)
    {
        try
        {
            await run(job);
        }
        catch (OperationCanceledException) when (job.Stop.IsCancellationRequested)
        {
            // A stopped watch ends in this way.
        }
    }
}
