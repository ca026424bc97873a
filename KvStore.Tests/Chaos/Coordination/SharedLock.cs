using System.Diagnostics;
using System.Text;
using KvStore.Protocol.Client;
using KvStore.Tests.Chaos.Nodes;

namespace KvStore.Tests.Chaos.Coordination;

/// <summary>A lock for which clients of this process contend. A client is a holder until it begins to release, or is told of the loss. Thread-safe.</summary>
internal sealed class SharedLock(int number, ChaosJournal journal)
{
    private static readonly LockOptions s_options = new() { Ttl = TimeSpan.FromSeconds(6) };

    private readonly List<(ulong Fence, long FromNs, long UntilNs)> _holds = [];
    private readonly Lock _gate = new();
    private KvLock? _holder;
    private ulong _lastFence;

    public string Key => $"{CoordinationLoad.Prefix}lock{number}";

    public int Acquired { get; private set; }

    public int Lost { get; private set; }

    /// <summary>Waits for the lock, and holds it for a time unless it is lost.</summary>
    public async Task HoldAsync(KvClient client, TimeSpan duration, CancellationToken stop)
    {
        await using var held = await client.LockAsync(Encoding.UTF8.GetBytes(Key), s_options, stop);
        var fromNs = Stopwatch.GetTimestamp();
        Enter(held);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(held.Lost, stop);
        end.CancelAfter(duration);
        await new TaskCompletionSource().Task.WaitAsync(end.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        lock (_gate)
        {
            var untilNs = Stopwatch.GetTimestamp();
            if (held.Lost.IsCancellationRequested) Lost++;
            else NoteHold(held.Fence, fromNs, untilNs);
            if (_holder == held) _holder = null;
        }

        // A loss has been counted, and a lock that is not released expires.
        await held.ReleaseAsync(CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Notes a time of CLOCK_MONOTONIC in which a client of any process has trusted its lock.</summary>
    public void NoteHold(ulong fence, long fromNs, long untilNs)
    {
        lock (_gate)
        {
            foreach (var other in _holds.Where(other => other.Fence < fence ? other.UntilNs > fromNs : untilNs > other.FromNs))
                journal.Problem("locks", $"lock {number}: the holds {other} and {(fence, fromNs, untilNs)} are not in the order of their tokens");
            _holds.Add((fence, fromNs, untilNs));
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
