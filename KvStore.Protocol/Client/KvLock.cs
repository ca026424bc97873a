using KvStore.Protocol.Client.Leasing;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>The options of a lock.</summary>
public sealed record LockOptions
{
    /// <summary>How long the lock outlives a holder that has died: 2 seconds to 30 days. The holder renews it five times in that period.</summary>
    public TimeSpan Ttl { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>How long to wait for the lock, and for the cluster. Null = without a limit. Zero = one attempt.</summary>
    public TimeSpan? Wait { get; init; }

    /// <summary>The value of the lock's record, which tells operators who holds it. Null = the host name and the process id.</summary>
    public ReadOnlyMemory<byte>? Value { get; init; }

    /// <summary>Is called with each record that keeps the caller waiting. A record without a lease is no lock, and ends the wait.</summary>
    public Action<ScanRecord>? Waiting { get; init; }

    /// <summary>Is called with each failure of the cluster after which the caller waits on.</summary>
    public Action<KvException>? Retrying { get; init; }

    /// <summary>Whether to wait until a record without a lease is gone. Only a caller that tells its user about that record should.</summary>
    internal bool WaitsForPlainRecord { get; init; }
}

/// <summary>
/// A lock that this client holds: a record with a lease, which renews itself. Disposing it releases it. A holder that is paused may run on after it has lost
/// the lock, so protect writes with <see cref="Check"/> or <see cref="Fence"/>.
/// </summary>
public sealed class KvLock : IAsyncDisposable
{
    private readonly IHeldLease _keeper;
    private bool _isReleased;

    /// <summary>Creates a lock without a cluster, for a fake of <see cref="IKvClient"/>.</summary>
    /// <param name="lost">Cancel it to make the holder lose the lock.</param>
    public KvLock(KvBytes key, ulong fence = 1, CancellationToken lost = default)
    {
        Revision = new WireRevision(Term: 1, Index: 1, Ticks: fence, Node: 1);
        Check = WriteOperation.Check(key, WriteCondition.IfRevision(Revision));
        _keeper = new FakeLease(Check.Key, lost);
    }

    internal KvLock(KvClient client, ReadOnlyMemory<byte> key, ulong lease, WireRevision revision, LeaseSchedule schedule)
    {
        Revision = revision;
        Check = new WriteOperation(WriteKind.Check, key, Condition: WriteCondition.IfRevision(revision));
        _keeper = new LeaseKeeper(client, key, lease, schedule, Check);
    }

    public ReadOnlyMemory<byte> Key => _keeper.Name;

    /// <summary>The id of its lease. Records with the same hash tag can be attached to it.</summary>
    public ulong Lease => _keeper.Id;

    /// <summary>The revision of its record.</summary>
    public WireRevision Revision { get; }

    /// <summary>The fencing token. It is greater than that of every earlier holder, so another system can refuse their requests.</summary>
    public ulong Fence => Revision.Ticks;

    /// <summary>An operation that lets a batch take effect only while this lock is held. The batch's keys need the hash tag of the lock.</summary>
    public WriteOperation Check { get; }

    /// <summary>
    /// Is cancelled when the holder must stop: its record has changed, no renewal has succeeded for two thirds of the time to live, or it was released.
    /// Reading this property checks the clock. After a stop or a suspend, a token that was read earlier may be a second late.
    /// </summary>
    public CancellationToken Lost => _keeper.Lost;

    /// <summary>Why <see cref="Lost"/> was cancelled. Null before.</summary>
    public string? LostReason => _keeper.LostReason;

    /// <summary>The time until the holder must have stopped, because the lease may then expire. Each renewal raises it.</summary>
    public TimeSpan Remaining => _keeper.Remaining;

    /// <summary>Releases the lock. Unlike disposing, it reports a failed release, and does not report a loss.</summary>
    /// <exception cref="KvException">The cluster has not confirmed it. The lock then expires.</exception>
    public Task ReleaseAsync(CancellationToken cancellation = default)
    {
        Volatile.Write(ref _isReleased, true);
        return _keeper.RevokeAsync(cancellation);
    }

    /// <summary>Releases the lock, unless that has been done.</summary>
    /// <exception cref="KvException">
    /// <see cref="KvError.LeaseGone"/> if the lock was lost before, so that the work may not have been exclusive.
    /// </exception>
    public async ValueTask DisposeAsync()
    {
        var reason = Interlocked.Exchange(ref _isReleased, true) ? null : LostReason;
        await _keeper.DisposeAsync().ConfigureAwait(false);
        if (reason is null) return;
        throw new KvException(KvError.LeaseGone, $"the lock was lost: {reason}")
        {
            Advice = "another holder may have run meanwhile",
        };
    }
}
