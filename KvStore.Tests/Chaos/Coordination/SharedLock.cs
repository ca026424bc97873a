using System.Text;
using KvStore.Protocol.Client;
using KvStore.Tests.Chaos.Nodes;

namespace KvStore.Tests.Chaos.Coordination;

/// <summary>A lock for which clients of this process contend. A client is a holder until it begins to release, or is told of the loss. Thread-safe.</summary>
internal sealed class SharedLock(int number, ChaosJournal journal)
{
    private static readonly LockOptions s_options = new() { Ttl = TimeSpan.FromSeconds(6) };

    private readonly byte[] _key = Encoding.UTF8.GetBytes($"{CoordinationLoad.Prefix}lock{number}");
    private readonly Lock _gate = new();
    private KvLock? _holder;
    private ulong _lastFence;

    public int Acquired { get; private set; }

    public int Lost { get; private set; }

    /// <summary>Waits for the lock, and holds it for a time unless it is lost.</summary>
    public async Task HoldAsync(KvClient client, TimeSpan duration, CancellationToken stop)
    {
        await using var held = await client.LockAsync(_key, s_options, stop);
        Enter(held);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(held.Lost, stop);
        end.CancelAfter(duration);
        await new TaskCompletionSource().Task.WaitAsync(end.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        lock (_gate)
        {
            if (held.Lost.IsCancellationRequested) Lost++;
            if (_holder == held) _holder = null;
        }
    }

    private void Enter(KvLock held)
    {
        lock (_gate)
        {
            Acquired++;
            if (held.Lost.IsCancellationRequested) return;
            if (_holder is { Lost.IsCancellationRequested: false } other)
                journal.Problem("locks", $"lock {number} has two holders, with the fencing tokens {other.Fence} and {held.Fence}");
            if (held.Fence <= _lastFence) journal.Problem("fencing", $"lock {number} was acquired with the token {held.Fence} after {_lastFence}");
            (_holder, _lastFence) = (held, held.Fence);
        }
    }
}
