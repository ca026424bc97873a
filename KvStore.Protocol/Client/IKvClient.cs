using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>
/// The data, watch and lock requests of <see cref="KvClient"/>, for code that a unit test runs with a fake. The methods
/// for strings and JSON in <see cref="KvClientExtensions"/> call these.
/// </summary>
/// <remarks>A member that a later release adds will have a default implementation.</remarks>
public interface IKvClient
{
    /// <inheritdoc cref="KvClient.GetAsync"/>
    ValueTask<ReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadOptions options = default, CancellationToken cancellation = default);

    /// <inheritdoc cref="KvClient.GetManyAsync"/>
    ValueTask<ReadResult[]> GetManyAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> keys, ReadOptions options = default,
        CancellationToken cancellation = default);

    /// <inheritdoc cref="KvClient.ScanPageAsync"/>
    ValueTask<ScanPage> ScanPageAsync(
        ScanRequest request, TimeSpan timeout = default, CancellationToken cancellation = default);

    /// <inheritdoc cref="KvClient.PutAsync"/>
    ValueTask<WriteResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, WriteOptions options = default,
        CancellationToken cancellation = default);

    /// <inheritdoc cref="KvClient.DeleteAsync"/>
    ValueTask<WriteResult> DeleteAsync(
        ReadOnlyMemory<byte> key, WriteOptions options = default, CancellationToken cancellation = default);

    /// <inheritdoc cref="KvClient.AddAsync"/>
    ValueTask<long> AddAsync(
        ReadOnlyMemory<byte> key, long amount, WriteOptions options = default,
        CancellationToken cancellation = default);

    /// <inheritdoc cref="KvClient.BatchAsync(ReadOnlyMemory{WriteOperation}, WriteOptions, bool, CancellationToken)"/>
    ValueTask<WriteResult[]> BatchAsync(
        ReadOnlyMemory<WriteOperation> operations, WriteOptions options = default, bool perPartition = false,
        CancellationToken cancellation = default);

    /// <inheritdoc cref="KvClient.OutcomeAsync"/>
    ValueTask<WriteResult> OutcomeAsync(
        IdempotencyId id, ReadOnlyMemory<byte> key, CancellationToken cancellation = default);

    /// <inheritdoc cref="KvClient.WatchAsync"/>
    IAsyncEnumerable<WatchUpdate> WatchAsync(
        ReadOnlyMemory<byte> prefix, WatchOptions? options = null, CancellationToken cancellation = default);

    /// <inheritdoc cref="KvClient.GrantAsync"/>
    Task<KvLease> GrantAsync(ReadOnlyMemory<byte> name, TimeSpan ttl, CancellationToken cancellation = default);

    /// <inheritdoc cref="KvClient.LockAsync"/>
    Task<KvLock> LockAsync(
        ReadOnlyMemory<byte> key, LockOptions? options = null, CancellationToken cancellation = default);
}
