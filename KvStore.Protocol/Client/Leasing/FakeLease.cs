namespace KvStore.Protocol.Client.Leasing;

/// <summary>A lease without a cluster, for an application's unit tests. It lasts until it is lost or revoked.</summary>
internal sealed class FakeLease(ReadOnlyMemory<byte> name, CancellationToken lost) : IHeldLease
{
    private readonly CancellationTokenSource _lost = CancellationTokenSource.CreateLinkedTokenSource(lost);

    public ReadOnlyMemory<byte> Name => name;

    public ulong Id { get; } = RandomId.Next();

    public CancellationToken Lost => _lost.Token;

    public string? LostReason => _lost.IsCancellationRequested ? "the test has ended it" : null;

    public TimeSpan Remaining => _lost.IsCancellationRequested ? TimeSpan.Zero : new LockOptions().Ttl;

    public Task RevokeAsync(CancellationToken cancellation) => _lost.CancelAsync();

    public ValueTask DisposeAsync() => new(_lost.CancelAsync());
}
