using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using KvStore.Protocol.Client.Listing;
using KvStore.Protocol.Messages;
using static KvStore.Protocol.Client.KvCancelledException;

namespace KvStore.Protocol.Client;

/// <summary>
/// The requests of <see cref="IKvClient"/> for strings and UTF-8 literals. They throw <see cref="KvException"/> if they fail, and an
/// <see cref="OperationCanceledException"/> if they are cancelled. For a write, that is a <see cref="KvCancelledException"/>.
/// </summary>
/// <remarks>As extension methods, they cannot change which method a call in an existing program binds to.</remarks>
public static partial class KvClientExtensions
{
    /// <summary>Stores a value.</summary>
    public static ValueTask<WriteResult> PutAsync(
        this IKvClient client, KvBytes key, KvBytes value, WriteOptions options = default, CancellationToken cancellation = default) =>
        Translate(client.PutAsync(key.Encode(nameof(key)), value.Encode(nameof(value)), options, cancellation), cancellation);

    /// <summary>Stores a value if the key has no record. Returns false if it has one. Of concurrent callers, at most one gets true.</summary>
    public static async ValueTask<bool> TryAddAsync(
        this IKvClient client, KvBytes key, KvBytes value, WriteOptions options = default, CancellationToken cancellation = default)
    {
        Require.NoCondition(options);
        try
        {
            await client.PutAsync(key, value, options with { Condition = WriteCondition.IfAbsent }, cancellation).ConfigureAwait(false);
            return true;
        }
        catch (KvException failure) when (failure is { Code: KvError.ConditionFailed, Outcome: Outcome.NotApplied })
        {
            return false;
        }
    }

    /// <inheritdoc cref="KvClient.DeleteAsync"/>
    public static ValueTask<WriteResult> DeleteAsync(
        this IKvClient client, KvBytes key, WriteOptions options = default, CancellationToken cancellation = default) =>
        Translate(client.DeleteAsync(key.Encode(nameof(key)), options, cancellation), cancellation);

    /// <inheritdoc cref="KvClient.AddAsync"/>
    public static ValueTask<long> AddAsync(
        this IKvClient client, KvBytes key, long amount, WriteOptions options = default, CancellationToken cancellation = default) =>
        Translate(client.AddAsync(key.Encode(nameof(key)), amount, options, cancellation), cancellation);

    /// <summary>Adds to a counter, and returns the sum. If the sum would be below the min or above the max, it changes nothing, and returns null.</summary>
    /// <exception cref="KvException">As for <see cref="KvClient.AddAsync"/>.</exception>
    public static async ValueTask<long?> AddWithinAsync(
        this IKvClient client, KvBytes key, long amount, long? min = null, long? max = null, WriteOptions options = default,
        CancellationToken cancellation = default)
    {
        Require.NoCondition(options);
        try
        {
            var add = WriteOperation.AddWithin(key, amount, min, max);
            var results = await client.BatchAsync([add], options, cancellation).ConfigureAwait(false);
            return results is [var result, ..] ? result.Sum : throw Require.NoResult(nameof(client.BatchAsync));
        }
        catch (KvException failure) when (failure.Code == KvError.ConditionFailed)
        {
            return null;
        }
    }

    /// <summary>
    /// Gives a record a new time to live, and keeps its value. Returns false if the key has no record. See
    /// <see cref="WriteOperation.Expire"/>.
    /// </summary>
    public static ValueTask<bool> ExpireAsync(
        this IKvClient client, KvBytes key, TimeSpan ttl, WriteOptions options = default,
        CancellationToken cancellation = default) =>
        ChangeExpiryAsync(client, WriteOperation.Expire(key, ttl), options, cancellation);

    /// <summary>Removes the expiry of a record, and keeps its value. Returns false if the key has no record.</summary>
    public static ValueTask<bool> PersistAsync(
        this IKvClient client, KvBytes key, WriteOptions options = default, CancellationToken cancellation = default) =>
        ChangeExpiryAsync(client, WriteOperation.Persist(key), options, cancellation);

    /// <summary>Applies 1 to 1,000 operations atomically, and returns their results. The keys must share a partition: give them one {hash tag}.</summary>
    public static ValueTask<WriteResult[]> BatchAsync(
        this IKvClient client, IEnumerable<WriteOperation> operations, WriteOptions options = default, CancellationToken cancellation = default) =>
        Translate(client.BatchAsync(operations.ToArray(), options, perPartition: false, cancellation), cancellation);

    /// <inheritdoc cref="KvClient.OutcomeAsync"/>
    public static ValueTask<WriteResult> OutcomeAsync(this IKvClient client, IdempotencyId id, KvBytes key, CancellationToken cancellation = default) =>
        Translate(client.OutcomeAsync(id, key.Encode(nameof(key)), cancellation), cancellation);

    /// <inheritdoc cref="KvClient.GetAsync"/>
    public static ValueTask<ReadResult> GetAsync(
        this IKvClient client, KvBytes key, ReadOptions options = default, CancellationToken cancellation = default) =>
        Translate(client.GetAsync(key.Encode(nameof(key)), options, cancellation), cancellation);

    /// <summary>Reads a value as text. Returns null if the key has no record.</summary>
    /// <exception cref="FormatException">The value is not UTF-8.</exception>
    public static async ValueTask<string?> GetStringAsync(
        this IKvClient client, KvBytes key, ReadOptions options = default, CancellationToken cancellation = default)
    {
        var keyBytes = key.Encode(nameof(key));
        var read = await Translate(client.GetAsync(keyBytes, options, cancellation), cancellation).ConfigureAwait(false);
        return read.Found ? Utf8Text.OfValue(read.Value.Span, keyBytes.Span) : null;
    }

    /// <inheritdoc cref="KvClient.GetManyAsync"/>
    public static async ValueTask<ReadResult[]> GetManyAsync(
        this IKvClient client, IEnumerable<string> keys, ReadOptions options = default, CancellationToken cancellation = default)
    {
        ReadOnlyMemory<byte>[] encoded = [.. keys.Select(key => ((KvBytes)key).Encode(nameof(keys)))];
        var results = await Translate(client.GetManyAsync(encoded, options, cancellation), cancellation)
            .ConfigureAwait(false) ?? throw Require.NoResult(nameof(client.GetManyAsync));
        if (Array.Exists(results, result => result.Error == KvError.Cancelled)) cancellation.ThrowIfCancellationRequested();
        return results;
    }

    /// <summary>
    /// Reads the records with a prefix, in key order. A prefix with a {hash tag} is read at one moment. For any other,
    /// it fetches the next page when the caller has consumed one.
    /// </summary>
    /// <exception cref="KvException">
    /// <see cref="KvError.TooLarge"/> if the records of a hash tag exceed the default of
    /// <see cref="WatchOptions.MaxBytes"/>. <see cref="KvClient.ScanAsync"/> reads any number, page by page.
    /// </exception>
    public static IAsyncEnumerable<ScanRecord> ScanRecordsAsync(this IKvClient client, KvBytes prefix, CancellationToken cancellation = default) =>
        client.ScanRecordsAsync(new ScanRequest { Prefix = prefix.Encode(nameof(prefix)) }, cancellation);

    /// <summary>
    /// Reads the records of a range, in key order. The limits of the request apply to each page. Without a cursor, a
    /// prefix with a {hash tag} is read at one moment.
    /// </summary>
    /// <inheritdoc cref="ScanRecordsAsync(IKvClient, KvBytes, CancellationToken)" path="/exception"/>
    public static async IAsyncEnumerable<ScanRecord> ScanRecordsAsync(
        this IKvClient client, ScanRequest request, [EnumeratorCancellation] CancellationToken cancellation = default)
    {
        var pages = MomentScan.IsOfOneTag(request)
            ? TagScan.ReadAsync(client, request, cancellation)
            : ScanPages.ReadAsync(request, next => client.ScanPageAsync(next, default, cancellation).AsTask());
        var cursor = pages.GetAsyncEnumerator(cancellation);
        await using (cursor.ConfigureAwait(false))
        {
            while (await Translate(cursor.MoveNextAsync(), cancellation).ConfigureAwait(false))
                foreach (var record in cursor.Current.Records) yield return record;
        }
    }

    /// <inheritdoc cref="KvClient.WatchAsync"/>
    public static IAsyncEnumerable<WatchUpdate> WatchAsync(
        this IKvClient client, KvBytes prefix, WatchOptions? options = null, CancellationToken cancellation = default) =>
        client.WatchAsync(prefix.Encode(nameof(prefix)), options, cancellation)
        ?? throw Require.NoResult(nameof(client.WatchAsync));

    /// <inheritdoc cref="KvClient.GrantAsync"/>
    public static Task<KvLease> GrantAsync(this IKvClient client, KvBytes name, TimeSpan ttl, CancellationToken cancellation = default) =>
        TranslateTask(client.GrantAsync(name.Encode(nameof(name)), ttl, cancellation), cancellation);

    /// <inheritdoc cref="KvClient.LockAsync"/>
    public static Task<KvLock> LockAsync(this IKvClient client, KvBytes key, LockOptions? options = null, CancellationToken cancellation = default) =>
        TranslateTask(client.LockAsync(key.Encode(nameof(key)), options, cancellation), cancellation);

    /// <summary>
    /// Replaces a value by a function of it, atomically. If another client changes the record in between, the function is called again, so it must have no
    /// side effects. The record keeps its expiry and its lease, unless the options have one. Returns the stored value.
    /// </summary>
    /// <param name="update">Receives the current value, or null if the key has no record.</param>
    /// <param name="options">No further attempt begins after the timeout. The mode must be strong, and there must be no condition and no id.</param>
    /// <exception cref="KvException"><see cref="KvError.ConditionFailed"/> if other clients won every race until the timeout.</exception>
    /// <exception cref="FormatException">The value is not UTF-8.</exception>
    public static ValueTask<string> UpdateAsync(
        this IKvClient client, KvBytes key, Func<string?, string> update, WriteOptions options = default, CancellationToken cancellation = default)
    {
        var keyBytes = key.Encode(nameof(key));
        return UpdateLoop.RunAsync(
            client, keyBytes, read => update(read.Found ? Utf8Text.OfValue(read.Value.Span, keyBytes.Span) : null),
            text => ((KvBytes)text).Encode(nameof(update)), options, cancellation);
    }

    /// <summary>As <see cref="UpdateAsync(IKvClient, KvBytes, Func{string, string}, WriteOptions, CancellationToken)"/>, for a value of any bytes.</summary>
    public static ValueTask<byte[]> UpdateBytesAsync(
        this IKvClient client, KvBytes key, Func<byte[]?, byte[]> update, WriteOptions options = default, CancellationToken cancellation = default) =>
        UpdateLoop.RunAsync(
            client, key.Encode(nameof(key)), read => update(read.Found ? read.Value.ToArray() : null), bytes => ((KvBytes)bytes).Encode(nameof(update)),
            options, cancellation);

    /// <summary>Stores a value as JSON.</summary>
    /// <param name="type">From a <see cref="JsonSerializerContext"/>, so that it works with trimming and Native AOT.</param>
    public static ValueTask<WriteResult> PutJsonAsync<T>(
        this IKvClient client, KvBytes key, T value, JsonTypeInfo<T> type, WriteOptions options = default, CancellationToken cancellation = default) =>
        client.PutAsync(key, JsonValues.Encode(value, type), options, cancellation);

    /// <summary>Reads a value as JSON. Returns the default of the type if the key has no record.</summary>
    /// <exception cref="System.Text.Json.JsonException">The value is not JSON of this type.</exception>
    public static async ValueTask<T?> GetJsonAsync<T>(
        this IKvClient client, KvBytes key, JsonTypeInfo<T> type, ReadOptions options = default, CancellationToken cancellation = default)
    {
        var read = await client.GetAsync(key, options, cancellation).ConfigureAwait(false);
        return read.Found ? JsonValues.Decode(read.Value.Span, type, key) : default;
    }

    /// <summary>As <see cref="UpdateAsync(IKvClient, KvBytes, Func{string, string}, WriteOptions, CancellationToken)"/>, for a JSON value.</summary>
    /// <param name="initial">Gives the value that <paramref name="update"/> receives if the key has no record, or has JSON's null.</param>
    /// <exception cref="KvException"><see cref="KvError.NotFound"/> if <paramref name="initial"/> is needed and missing.</exception>
    /// <exception cref="System.Text.Json.JsonException">The value is not JSON of this type.</exception>
    public static ValueTask<T> UpdateJsonAsync<T>(
        this IKvClient client, KvBytes key, JsonTypeInfo<T> type, Func<T, T> update, Func<T>? initial = null, WriteOptions options = default,
        CancellationToken cancellation = default)
    {
        return UpdateLoop.RunAsync(
            client, key.Encode(nameof(key)), read => update(Current(read)), value => JsonValues.Encode(value, type), options, cancellation);

        T Current(ReadResult read) => read.Found && JsonValues.Decode(read.Value.Span, type, key) is { } stored ? stored
            : initial is not null ? initial()
            : throw new KvException(KvError.NotFound, $"'{key}' has no value to update: put one first, or pass '{nameof(initial)}'", Outcome.NotApplied);
    }

    private static async ValueTask<bool> ChangeExpiryAsync(
        IKvClient client, WriteOperation change, WriteOptions options, CancellationToken cancellation)
    {
        try
        {
            var results = await client.BatchAsync([change], options, cancellation).ConfigureAwait(false);
            return results is [_, ..] ? true : throw Require.NoResult(nameof(client.BatchAsync));
        }
        catch (KvException failure) when (failure is { Code: KvError.NotFound, Outcome: Outcome.NotApplied })
        {
            return false;
        }
    }

    /// <param name="method">The extension has the name of the method that it calls.</param>
    private static Task<T> TranslateTask<T>(
        Task<T> request, CancellationToken cancellation, [CallerMemberName] string method = "") =>
        Translate(new ValueTask<T>(request ?? throw Require.NoResult(method)), cancellation).AsTask();
}
