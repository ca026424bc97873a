using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Shared.Plans;

/// <summary>
/// Writes many records in concurrent batches. The batches of one partition are applied in order, unless existing records are kept, in which case the order does
/// not matter.
/// </summary>
/// <param name="partitions">The number of partitions of the cluster.</param>
/// <param name="mode">The mode of the writes.</param>
/// <param name="keepsExisting">Writes only keys that have no record.</param>
internal sealed class BulkWriter(
    KvClient client, int partitions, WriteMode mode, bool keepsExisting, BulkRetry retry, CancellationToken interrupted) : IAsyncDisposable
{
    /// <summary>
    /// The maximum size of a batch's operations. With its headers, the frame stays just below the size at which nodes handle frames one at a time.
    /// </summary>
    private const int BatchBytes = Limits.LargeFrameBytes - 1024;

    private const int MaxInFlight = 8;

    /// <summary>Existing records that are read together: each may have a value of 16 MiB, however small the new one is.</summary>
    private const int ReadAtOnce = 16;

    /// <summary>The maximum size of all batches that are still filling.</summary>
    private const long MaxWaitingBytes = 32L << 20;

    private readonly SemaphoreSlim _slots = new(MaxInFlight);
    private readonly Batch?[] _filling = new Batch?[partitions];
    private readonly Task[] _last = [.. Enumerable.Repeat(Task.CompletedTask, partitions)];
    private readonly HashSet<Batch> _unwritten = [];
    private Task _started = Task.CompletedTask;
    private ushort _highestPartition;
    private long _waitingBytes;
    private long _written;
    private long _kept;
    private volatile bool _isUncertain;
    private Exception? _failure;

    private sealed class Batch(long position)
    {
        /// <summary>The position of the first record in the source.</summary>
        public long Position => position;

        /// <summary>The operations that may still have to be written.</summary>
        public WriteBatch Operations { get; set; } = new();

        /// <summary>The sum of their <see cref="HistoryCost"/>.</summary>
        public int Cost { get; set; }

        /// <summary>Whether an attempt may have written the operations.</summary>
        public bool IsUncertain { get; set; }

        /// <summary>Whether it has an operation that a fast write cannot have.</summary>
        public bool NeedsStrong { get; set; }

        public bool HasCapacityFor(in WriteOperation put, int cost) =>
            Operations.Count < Limits.BatchOperations && Operations.Bytes + put.Key.Length + put.Value.Length <= BatchBytes
            && Cost + cost <= HistoryPolicy.BaselineBytes;
    }

    /// <summary>Limits the batches, so that a key history keeps all values that they replace.</summary>
    public HistoryCost History { get; init; } = HistoryCost.None;

    /// <summary>
    /// Whether records that keep existing ones come in the order of the nodes' tables: by partition, and then by key.
    /// They are then sent in that order, and without ids, which sort behind them. So no flush overlaps the one before.
    /// </summary>
    public bool IsSorted { get; init; }

    /// <summary>Keys that count as kept without a write, because a read has found them.</summary>
    public IReadOnlySet<ReadOnlyMemory<byte>>? Existing { get; init; }

    /// <summary>Gets each key whose condition has failed, unless it has the wanted state anyway. Any thread.</summary>
    public Action<byte[]>? OnConflict { get; init; }

    /// <summary>Gets each key that is left out because it is a held lock. Without it, that fails. Any thread.</summary>
    public Action<byte[]>? OnLock { get; init; }

    /// <summary>Runs before each batch is sent, within the call that adds or flushes records.</summary>
    public Func<Task>? BeforeBatch { get; init; }

    /// <summary>Records that were written.</summary>
    public long Written => Interlocked.Read(ref _written);

    /// <summary>Records that were not written because their condition failed.</summary>
    public long Kept => Interlocked.Read(ref _kept);

    /// <summary>Whether some record was written, or may have been.</summary>
    public bool HasWritten => Written > 0 || _isUncertain;

    /// <summary>The time by which a record has expired. It is the cluster's if that is known, because the clock of this host may be wrong.</summary>
    public static ulong NowMs(KvClient client) => client.ClusterTimeMs is > 0 and var ms ? ms : (ulong)DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();

    /// <summary>Takes a copy of a record. Waits while too much is in flight.</summary>
    /// <param name="put">The record.</param>
    /// <param name="position">Where it is in the source. Never less than that of the record before.</param>
    /// <exception cref="KvException">Some earlier record cannot be written.</exception>
    public ValueTask AddAsync(in WriteOperation put, long position)
    {
        if (Existing?.Contains(put.Key) == true)
        {
            Interlocked.Increment(ref _kept);
            return default;
        }

        var partition = KeyPartition.Of(put.Key.Span, partitions);
        if (IsSorted && partition > _highestPartition) return new ValueTask(BeginPartitionAsync(partition, put, position));
        var cost = keepsExisting || put.Condition.Kind == ConditionKind.IfAbsent ? 0 : History.Of(put.Key);
        var full = _filling[partition] is { } filling && !filling.HasCapacityFor(put, cost) ? Take(partition) : null;
        var batch = _filling[partition] ??= Begin(position);
        var operations = batch.Operations;
        batch.Cost += cost;
        batch.NeedsStrong |= put.Kind == EtcdImportOperations.Put;
        _waitingBytes -= operations.Bytes;
        operations.Add(keepsExisting ? put with { Condition = WriteCondition.IfAbsent } : put);
        _waitingBytes += operations.Bytes;
        if (full is not null) return new ValueTask(SendAsync(partition, full));
        return _waitingBytes > MaxWaitingBytes ? new ValueTask(FlushAsync()) : default;
    }

    /// <summary>Sends all batches, however small.</summary>
    /// <exception cref="KvException">Some earlier record cannot be written.</exception>
    public async Task FlushAsync()
    {
        for (ushort partition = 0; partition < partitions; partition++)
            if (_filling[partition] is not null) await SendAsync(partition, Take(partition));
    }

    /// <summary>Writes what is left, and waits for everything.</summary>
    /// <exception cref="KvException">Some record cannot be written.</exception>
    public async Task CompleteAsync()
    {
        await FlushAsync();
        await SettleAsync();
        ThrowIfFailed();
    }

    /// <summary>Waits until nothing is in flight any more, after a failure too. Every record before the result is written.</summary>
    /// <param name="end">The position after the last record that was added.</param>
    public async Task<long> SettleAsync(long end = long.MaxValue)
    {
        for (var i = 0; i < MaxInFlight; i++) await _slots.WaitAsync(CancellationToken.None);
        _slots.Release(MaxInFlight);
        lock (_unwritten) return _unwritten.Select(batch => batch.Position).Append(end).Min();
    }

    public async ValueTask DisposeAsync()
    {
        await SettleAsync();
        _slots.Dispose();
    }

    private async Task BeginPartitionAsync(ushort partition, WriteOperation first, long position)
    {
        _highestPartition = partition;
        await CompleteAsync();
        await AddAsync(first, position);
    }

    private Batch Begin(long position)
    {
        var batch = new Batch(position);
        lock (_unwritten) _unwritten.Add(batch);
        return batch;
    }

    private Batch Take(ushort partition)
    {
        var batch = _filling[partition]!;
        _filling[partition] = null;
        _waitingBytes -= batch.Operations.Bytes;
        return batch;
    }

    /// <summary>Encoding and compressing a batch takes about as long as reading its records, so another thread does it.</summary>
    private async Task SendAsync(ushort partition, Batch batch)
    {
        if (BeforeBatch is not null) await BeforeBatch();
        await _slots.WaitAsync(interrupted);
        var before = _last[partition];
        var started = (IsSorted ? _started : Task.CompletedTask)
            .ContinueWith(_ => WriteInTurnAsync(before, batch), TaskScheduler.Default);
        (_started, _last[partition]) = (started, started.Unwrap());
        ThrowIfFailed();
    }

    private void ThrowIfFailed()
    {
        if (Volatile.Read(ref _failure) is { } failure) System.Runtime.ExceptionServices.ExceptionDispatchInfo.Throw(failure);
    }

    /// <summary>Throws nothing. After a failure nothing more is written.</summary>
    private async Task WriteInTurnAsync(Task before, Batch batch)
    {
        try
        {
            if (!keepsExisting) await before;
            if (Volatile.Read(ref _failure) is not null) return;
            await WriteAsync(batch);
            lock (_unwritten) _unwritten.Remove(batch);
        }
        catch (Exception failure)
        {
            Interlocked.CompareExchange(ref _failure, failure, null);
        }
        finally
        {
            batch.Operations.Dispose();
            _slots.Release();
        }
    }

    private async Task WriteAsync(Batch batch)
    {
        while (batch.Operations is { Count: > 0 and var count } operations)
        {
            try
            {
                await retry.RunAsync(_ => TryWriteAsync(batch), interrupted);
                Interlocked.Add(ref _written, count);
                return;
            }
            catch (KvException held) when (held is { IsLockHeld: true, Operation: { } position } && OnLock is not null)
            {
                batch.Operations = WithoutLock(operations, position);
                operations.Dispose();
            }
            catch (KvException exists) when (exists.Code == KvError.ConditionFailed)
            {
                var isPlain = count == 1 && OnConflict is null && !batch.IsUncertain;
                (batch.Operations, var done) = isPlain ? (new WriteBatch(), 0) : await StillValidAsync(operations);
                operations.Dispose();

                // A batch is atomic. So if an attempt has written it, all of its records are there.
                var isOwn = batch.IsUncertain && done == count;
                Interlocked.Add(ref isOwn ? ref _written : ref _kept, count - batch.Operations.Count);
            }
        }
    }

    private WriteBatch WithoutLock(WriteBatch operations, int position)
    {
        var rest = new WriteBatch();
        foreach (var operation in operations)
        {
            if (position-- == 0) OnLock!(operation.Key.ToArray());
            else rest.Add(operation);
        }

        return rest;
    }

    private async Task<WriteResult> TryWriteAsync(Batch batch)
    {
        try
        {
            var needed = batch.NeedsStrong ? WriteMode.Strong : mode;
            return await client.BatchAsync(batch.Operations, needed, hasId: !IsSorted, interrupted);
        }
        catch (KvException failure) when (failure.Outcome == Outcome.Unknown)
        {
            _isUncertain = batch.IsUncertain = true;
            throw;
        }
    }

    /// <summary>Returns the operations whose conditions hold, and how many keys have the wanted state already.</summary>
    private async Task<(WriteBatch Valid, int Done)> StillValidAsync(WriteBatch operations)
    {
        var writes = new List<WriteOperation>(operations.Count);
        foreach (var view in operations)
        {
            var write = new WriteOperation(view.Kind, view.Key.ToArray(), view.Value.ToArray(), Condition: view.Condition);
            writes.Add(write with { ExpiresAtMs = view.ExpiryMs });
        }

        var (holds, done) = (new List<bool>(writes.Count), 0);
        foreach (var some in writes.Chunk(ReadAtOnce))
        {
            foreach (var (write, stored) in some.Zip(await retry.RunAsync(_ => ReadAsync(some), interrupted)))
            {
                holds.Add(Holds(write.Condition, stored));

                // After a lost reply, the condition fails because of this very write.
                var isDone = write.Kind == WriteKind.Delete ? !stored.Found
                    : stored is { Found: true, Lease: 0 } && (stored.ExpiresAtMs ?? 0) == write.ExpiresAtMs
                    && stored.Value.Span.SequenceEqual(EtcdImportOperations.StoredValue(write.Kind, write.Value.Span));
                if (isDone) done++;
                if (!holds[^1] && !isDone) OnConflict?.Invoke(write.Key.ToArray());
            }
        }

        var valid = new WriteBatch();
        var place = 0;
        foreach (var operation in operations)
            if (holds[place++]) valid.Add(operation);
        return (valid, done);
    }

    private static bool Holds(WriteCondition condition, in ReadResult stored) => condition.Kind switch
    {
        ConditionKind.None => true,
        ConditionKind.IfAbsent => !stored.Found,
        _ => stored.Found && stored.Revision == condition.Revision,
    };

    private async Task<IReadOnlyList<ReadResult>> ReadAsync(WriteOperation[] writes)
    {
        var records = await client.GetManyAsync(Array.ConvertAll(writes, write => write.Key), ReadOptions.Quorum, interrupted);
        foreach (var record in records)
            if (record.Error != KvError.None) throw new KvException(record.Error, record.ErrorMessage) { Retryable = record.Retryable };
        return records;
    }
}
