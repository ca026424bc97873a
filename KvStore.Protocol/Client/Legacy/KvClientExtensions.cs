using System.ComponentModel;
using System.Text.Json.Serialization.Metadata;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

// Programs that were compiled against 0.2.0 call these overloads, which take the class instead of the interface.
public static partial class KvClientExtensions
{
    /// <inheritdoc cref="PutAsync(IKvClient, KvBytes, KvBytes, WriteOptions, CancellationToken)"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static ValueTask<WriteResult> PutAsync(
        this KvClient client, KvBytes key, KvBytes value, WriteOptions options = default,
        CancellationToken cancellation = default) =>
        PutAsync((IKvClient)client, key, value, options, cancellation);

    /// <inheritdoc cref="TryAddAsync(IKvClient, KvBytes, KvBytes, WriteOptions, CancellationToken)"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static ValueTask<bool> TryAddAsync(
        this KvClient client, KvBytes key, KvBytes value, WriteOptions options = default,
        CancellationToken cancellation = default) =>
        TryAddAsync((IKvClient)client, key, value, options, cancellation);

    /// <inheritdoc cref="DeleteAsync(IKvClient, KvBytes, WriteOptions, CancellationToken)"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static ValueTask<WriteResult> DeleteAsync(
        this KvClient client, KvBytes key, WriteOptions options = default, CancellationToken cancellation = default) =>
        DeleteAsync((IKvClient)client, key, options, cancellation);

    /// <inheritdoc cref="AddAsync(IKvClient, KvBytes, long, WriteOptions, CancellationToken)"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static ValueTask<long> AddAsync(
        this KvClient client, KvBytes key, long amount, WriteOptions options = default,
        CancellationToken cancellation = default) =>
        AddAsync((IKvClient)client, key, amount, options, cancellation);

    /// <inheritdoc cref="BatchAsync(IKvClient, IEnumerable{WriteOperation}, WriteOptions, CancellationToken)"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static ValueTask<WriteResult[]> BatchAsync(
        this KvClient client, IEnumerable<WriteOperation> operations, WriteOptions options = default,
        CancellationToken cancellation = default) =>
        BatchAsync((IKvClient)client, operations, options, cancellation);

    /// <inheritdoc cref="OutcomeAsync(IKvClient, IdempotencyId, KvBytes, CancellationToken)"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static ValueTask<WriteResult> OutcomeAsync(
        this KvClient client, IdempotencyId id, KvBytes key, CancellationToken cancellation = default) =>
        OutcomeAsync((IKvClient)client, id, key, cancellation);

    /// <inheritdoc cref="GetAsync(IKvClient, KvBytes, ReadOptions, CancellationToken)"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static ValueTask<ReadResult> GetAsync(
        this KvClient client, KvBytes key, ReadOptions options = default, CancellationToken cancellation = default) =>
        GetAsync((IKvClient)client, key, options, cancellation);

    /// <inheritdoc cref="GetStringAsync(IKvClient, KvBytes, ReadOptions, CancellationToken)"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static ValueTask<string?> GetStringAsync(
        this KvClient client, KvBytes key, ReadOptions options = default, CancellationToken cancellation = default) =>
        GetStringAsync((IKvClient)client, key, options, cancellation);

    /// <inheritdoc cref="GetManyAsync(IKvClient, IEnumerable{string}, ReadOptions, CancellationToken)"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static ValueTask<ReadResult[]> GetManyAsync(
        this KvClient client, IEnumerable<string> keys, ReadOptions options = default,
        CancellationToken cancellation = default) =>
        GetManyAsync((IKvClient)client, keys, options, cancellation);

    /// <inheritdoc cref="ScanRecordsAsync(IKvClient, KvBytes, CancellationToken)"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static IAsyncEnumerable<ScanRecord> ScanRecordsAsync(
        this KvClient client, KvBytes prefix, CancellationToken cancellation = default) =>
        ScanRecordsAsync((IKvClient)client, prefix, cancellation);

    /// <inheritdoc cref="ScanRecordsAsync(IKvClient, ScanRequest, CancellationToken)"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static IAsyncEnumerable<ScanRecord> ScanRecordsAsync(
        this KvClient client, ScanRequest request, CancellationToken cancellation = default) =>
        ScanRecordsAsync((IKvClient)client, request, cancellation);

    /// <inheritdoc cref="WatchAsync(IKvClient, KvBytes, WatchOptions, CancellationToken)"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static IAsyncEnumerable<WatchUpdate> WatchAsync(
        this KvClient client, KvBytes prefix, WatchOptions? options = null, CancellationToken cancellation = default) =>
        WatchAsync((IKvClient)client, prefix, options, cancellation);

    /// <inheritdoc cref="GrantAsync(IKvClient, KvBytes, TimeSpan, CancellationToken)"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static Task<KvLease> GrantAsync(
        this KvClient client, KvBytes name, TimeSpan ttl, CancellationToken cancellation = default) =>
        GrantAsync((IKvClient)client, name, ttl, cancellation);

    /// <inheritdoc cref="LockAsync(IKvClient, KvBytes, LockOptions, CancellationToken)"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static Task<KvLock> LockAsync(
        this KvClient client, KvBytes key, LockOptions? options = null, CancellationToken cancellation = default) =>
        LockAsync((IKvClient)client, key, options, cancellation);

    /// <inheritdoc cref="UpdateAsync(IKvClient, KvBytes, Func{string, string}, WriteOptions, CancellationToken)"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static ValueTask<string> UpdateAsync(
        this KvClient client, KvBytes key, Func<string?, string> update, WriteOptions options = default,
        CancellationToken cancellation = default) =>
        UpdateAsync((IKvClient)client, key, update, options, cancellation);

    /// <inheritdoc cref="UpdateBytesAsync(IKvClient, KvBytes, Func{byte[], byte[]}, WriteOptions, CancellationToken)"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static ValueTask<byte[]> UpdateBytesAsync(
        this KvClient client, KvBytes key, Func<byte[]?, byte[]> update, WriteOptions options = default,
        CancellationToken cancellation = default) =>
        UpdateBytesAsync((IKvClient)client, key, update, options, cancellation);

    /// <inheritdoc cref="PutJsonAsync{T}(IKvClient, KvBytes, T, JsonTypeInfo{T}, WriteOptions, CancellationToken)"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static ValueTask<WriteResult> PutJsonAsync<T>(
        this KvClient client, KvBytes key, T value, JsonTypeInfo<T> type, WriteOptions options = default,
        CancellationToken cancellation = default) =>
        PutJsonAsync((IKvClient)client, key, value, type, options, cancellation);

    /// <inheritdoc cref="GetJsonAsync{T}(IKvClient, KvBytes, JsonTypeInfo{T}, ReadOptions, CancellationToken)"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static ValueTask<T?> GetJsonAsync<T>(
        this KvClient client, KvBytes key, JsonTypeInfo<T> type, ReadOptions options = default,
        CancellationToken cancellation = default) =>
        GetJsonAsync((IKvClient)client, key, type, options, cancellation);

    /// <inheritdoc cref="UpdateJsonAsync{T}(IKvClient, KvBytes, JsonTypeInfo{T}, Func{T, T}, Func{T}, WriteOptions, CancellationToken)"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static ValueTask<T> UpdateJsonAsync<T>(
        this KvClient client, KvBytes key, JsonTypeInfo<T> type, Func<T, T> update, Func<T>? initial = null,
        WriteOptions options = default, CancellationToken cancellation = default) =>
        UpdateJsonAsync((IKvClient)client, key, type, update, initial, options, cancellation);
}
