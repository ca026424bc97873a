using KvStore.Protocol.Client.Leasing;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>
/// A lease that renews itself, also through an outage of the cluster. When it ends, the records that are attached to it are deleted. Disposing it revokes it.
/// For mutual exclusion, use <see cref="KvLock"/>.
/// </summary>
public sealed class KvLease : IAsyncDisposable
{
    private readonly IHeldLease _keeper;

    /// <summary>Creates a lease without a cluster, for a fake of <see cref="IKvClient"/>.</summary>
    /// <param name="lost">Cancel it to make the holder lose the lease.</param>
    public KvLease(KvBytes name, CancellationToken lost = default) =>
        _keeper = new FakeLease(name.Encode(nameof(name)), lost);

    private KvLease(LeaseKeeper keeper) => _keeper = keeper;

    /// <summary>The value for <see cref="WriteOptions.Lease"/>.</summary>
    public ulong Id => _keeper.Id;

    public ReadOnlyMemory<byte> Name => _keeper.Name;

    /// <summary>Is cancelled when renewals end: the cluster says that the lease is gone or refuses the token, or lease or client was disposed.</summary>
    public CancellationToken Lost => _keeper.Lost;

    /// <summary>Why <see cref="Lost"/> was cancelled. Null before.</summary>
    public string? LostReason => _keeper.LostReason;

    /// <summary>Ends the lease, as disposing does, but reports a failure.</summary>
    /// <exception cref="KvException">The cluster has not confirmed it. The lease then expires.</exception>
    public Task RevokeAsync(CancellationToken cancellation = default) => _keeper.RevokeAsync(cancellation);

    public ValueTask DisposeAsync() => _keeper.DisposeAsync();

    internal static async Task<KvLease> GrantAsync(KvClient client, ReadOnlyMemory<byte> name, TimeSpan ttl, CancellationToken cancellation)
    {
        Require.LeaseTtl(ttl);
        var (id, schedule) = (RandomId.Next(), new LeaseSchedule((long)ttl.TotalMilliseconds, BootClock.NowMs));
        await client.BatchAsync(new[] { WriteOperation.Grant(name, id, ttl) }, cancellation: cancellation).ConfigureAwait(false);
        return new KvLease(new LeaseKeeper(client, name, id, schedule));
    }
}
