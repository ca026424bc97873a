namespace KvStore.Protocol.Client.Leasing;

/// <summary>The holder's side of a lease. <see cref="Client.KvLock"/> documents the members.</summary>
internal interface IHeldLease : IAsyncDisposable
{
    ReadOnlyMemory<byte> Name { get; }

    ulong Id { get; }

    CancellationToken Lost { get; }

    string? LostReason { get; }

    TimeSpan Remaining { get; }

    Task RevokeAsync(CancellationToken cancellation);
}
