using KvStore.Core.Node.Etcd;
using KvStore.Daemon.Etcd.Watching;

namespace KvStore.Daemon.Etcd;

/// <summary>Tells idle streams when this node reaches no primary. All of them share one probe a second.</summary>
/// <param name="confirm">A quorum read at the primary of etcd's keys.</param>
internal sealed class LeaderProbe(Func<Task> confirm)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private Task<bool> _probe = Task.FromResult(true);

    /// <summary>Completes when no probe has reached a primary for <see cref="WatchHub.LeaderTimeout"/>.</summary>
    public async Task AwaitLossAsync(CancellationToken end)
    {
        var reachedMs = Environment.TickCount64;
        while (Environment.TickCount64 - reachedMs < (s_interval + WatchHub.LeaderTimeout).TotalMilliseconds)
            if (await NextAsync().WaitAsync(end)) reachedMs = Environment.TickCount64;
    }

    private Task<bool> NextAsync()
    {
        lock (_gate) return _probe.IsCompleted ? _probe = ProbeAsync() : _probe;
    }

    private async Task<bool> ProbeAsync()
    {
        await Task.Delay(s_interval);
        try
        {
            await confirm();
            return true;
        }
        catch (EtcdException failure)
        {
            return failure.Code != GrpcCode.Unavailable;
        }
    }
}
