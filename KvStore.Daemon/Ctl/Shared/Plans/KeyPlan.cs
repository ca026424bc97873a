using System.IO.Hashing;
using System.Text;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Ctl.Shared.Rollouts;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Shared.Plans;

/// <summary>
/// Compares wanted records with the stored ones, and returns the writes that make them equal. Each has the condition that
/// its key is still as it was read. Records with a lease and the turns of rollouts stay, because they
/// belong to running programs.
/// </summary>
/// <param name="detail">How much <see cref="Changes"/> says. With less, the plan needs less memory.</param>
internal sealed class KeyPlan(PlanDetail detail)
{
    /// <summary>The memory for old values, and again for diffs. Beyond it, a diff names only the sizes.</summary>
    private const long MaxTextBytes = 64 << 20;

    /// <summary>Each of the records that are read together may have 16 MiB.</summary>
    private const int ReadAtOnce = 32;

    /// <summary>Further keys that are skipped are only counted.</summary>
    private const int MaxSkipped = 1_000;

    /// <summary>By the key as Latin-1, which gives each byte a character of its own.</summary>
    private readonly Dictionary<string, Stored> _stored = [];
    private readonly Dictionary<string, Planned> _planned = [];
    private readonly List<SkippedKey> _skipped = [];
    private long _valueBytes;
    private long _diffBytes;

    /// <summary>Whether it describes a command that treats a record with a lease as any other.</summary>
    public bool ReplacesLeased { get; init; }

    public PlanCounts Counts { get; private set; }

    /// <summary>The stored keys that were not wanted so far.</summary>
    public IEnumerable<byte[]> OtherKeys => _stored.Keys.Select(Encoding.Latin1.GetBytes);

    /// <summary>The keys that it writes.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> Keys => _planned.Keys.Select(key => (ReadOnlyMemory<byte>)Encoding.Latin1.GetBytes(key));

    public IEnumerable<KeyWrite> Writes => _planned.Select(planned => new KeyWrite(
        Encoding.Latin1.GetBytes(planned.Key), planned.Value.NewBytes,
        planned.Value.Action == "add" ? null : planned.Value.OldBytes));

    public IReadOnlyList<SkippedKey> Skipped => _skipped;

    /// <summary>The changes in key order.</summary>
    public IReadOnlyList<PlannedChange> Changes => detail == PlanDetail.Counts ? [] :
    [
        .. _planned.OrderBy(planned => planned.Key, StringComparer.Ordinal)
            .Select(planned => ChangeOf(planned.Key, planned.Value)),
    ];

    /// <summary>Reads the stored records with a prefix, each partition at one moment.</summary>
    public async Task ScanAsync(KvClient client, byte[] prefix, CtlContext context)
    {
        var request = new ScanRequest { Consistency = ReadConsistency.Quorum, Prefix = prefix, LimitRecords = Limits.ScanRecords };
        using var spool = new RecordSpool(context);
        var scan = context.AtOneMoment(client, spool.Memory, retries: true);
        await foreach (var page in scan.PagesAsync(request, context.Interrupted))
            foreach (var record in page.Records) Add(record);
    }

    /// <summary>Reads the stored records of some keys.</summary>
    public async Task ReadAsync(KvClient client, IEnumerable<ReadOnlyMemory<byte>> keys, CtlContext context)
    {
        await foreach (var (key, read) in ReadEachAsync(client, keys, context)) Add(key, read);
    }

    /// <summary>Reads any number of keys by quorum. Each result has its own error.</summary>
    public static async IAsyncEnumerable<(ReadOnlyMemory<byte> Key, ReadResult Read)> ReadEachAsync(
        KvClient client, IEnumerable<ReadOnlyMemory<byte>> keys, CtlContext context)
    {
        foreach (var some in keys.Chunk(ReadAtOnce))
        {
            var reads = await client.GetManyAsync(some, ReadOptions.Quorum, context.Interrupted);
            foreach (var pair in some.Zip(reads)) yield return pair;
        }
    }

    /// <exception cref="KvException">The key could not be read.</exception>
    public void Add(ReadOnlyMemory<byte> key, in ReadResult read)
    {
        if (read.Error != KvError.None) throw new KvException(read.Error, read.ErrorMessage);
        if (read.Found) Add(new ScanRecord(key, read.Value, read.Revision, read.ExpiresAtMs) { Lease = read.Lease });
    }

    /// <summary>Lists a step that the planner of undos has compared already.</summary>
    public void Add(UndoStep step)
    {
        if (step.Obstacle is { } obstacle) Report(new SkippedKey(step.Key, obstacle.Reason));
        if (step.Write is not { } write)
        {
            if (step.CurrentBytes is not null) Counts = Counts with { Kept = Counts.Kept + 1 };
            return;
        }

        Counts = Counts.With(step.Action, 1);
        var stored = step.CurrentBytes is { } bytes ? new Stored { Value = step.CurrentValue, Bytes = bytes } : new Stored { Value = [] };
        Note(step.Action, stored, write, step);
    }

    /// <summary>Returns the write that a wanted record needs, or null. Call it once for each key.</summary>
    /// <param name="replaces">Whether a stored record that differs is replaced.</param>
    public WriteOperation? Want(in WriteOperation put, bool replaces = true)
    {
        if (!_stored.Remove(Encoding.Latin1.GetString(put.Key.Span), out var stored))
        {
            Counts = Counts with { Added = Counts.Added + 1 };
            return Note("add", new Stored { Value = [] }, put with { Condition = WriteCondition.IfAbsent });
        }

        if (stored.IsInUse && replaces)
        {
            Counts = Counts with { Kept = Counts.Kept + 1 };
            Skip(put.Key.Span, stored.IsLeased
                ? Obstacle.Leased(put.Key).Reason
                : $"{Obstacle.Quoted(put.Key)} has the turn of a rollout");
            return null;
        }

        var isEqual = stored.ValueHash == XxHash128.HashToUInt128(put.Value.Span) && stored.ExpiresAtMs == put.ExpiresAtMs && put.TtlMs == 0;
        if (!replaces || isEqual)
        {
            Counts = Counts with { Kept = Counts.Kept + 1 };
            return null;
        }

        Counts = Counts with { Replaced = Counts.Replaced + 1 };
        return Note("replace", stored, put with { Condition = WriteCondition.IfRevision(stored.Revision) });
    }

    /// <summary>Whether a key that was read has a record that no program uses, and was not wanted so far.</summary>
    public bool Has(ReadOnlySpan<byte> key) =>
        _stored.TryGetValue(Encoding.Latin1.GetString(key), out var stored) && !stored.IsInUse;

    /// <summary>Whether the key of a wanted record was read, and has another value.</summary>
    public bool Differs(in WriteOperation put) =>
        _stored.TryGetValue(Encoding.Latin1.GetString(put.Key.Span), out var stored)
        && stored.ValueHash != XxHash128.HashToUInt128(put.Value.Span);

    /// <summary>Leaves a key as it is, and withdraws its write if it has one.</summary>
    public void Keep(ReadOnlySpan<byte> key)
    {
        var name = Encoding.Latin1.GetString(key);
        var isPlanned = _planned.Remove(name, out var planned);
        if (!isPlanned && !_stored.Remove(name)) return;
        Counts = Counts.With(planned.Action, -1) with { Kept = Counts.Kept + 1 };
    }

    /// <summary>As <see cref="Keep"/>, for a key that cannot get the wanted record. The command then does not succeed.</summary>
    public void Skip(ReadOnlySpan<byte> key, string reason)
    {
        Keep(key);
        Report(new SkippedKey(key.ToArray(), reason));
    }

    /// <summary>Lists a key, or a prefix with unknown keys, as skipped.</summary>
    private void Report(SkippedKey skipped)
    {
        Counts = Counts with { Skipped = Counts.Skipped + 1 };
        if (_skipped.Count < MaxSkipped) _skipped.Add(skipped);
    }

    /// <summary>Skips a key that a client has written since it was read.</summary>
    public void SkipChanged(ReadOnlySpan<byte> key) => Skip(key, Obstacle.ChangedMeanwhile(key.ToArray()).Reason);

    /// <summary>Skips a key whose wanted record has expired. To write that record would delete the present one.</summary>
    public void SkipExpired(ReadOnlySpan<byte> key) => Skip(key, Obstacle.Expired(key.ToArray()).Reason);

    /// <summary>Withdraws a planned put if its record has expired meanwhile, and returns whether it has.</summary>
    public bool WithdrawIfExpired(in WriteOperation write, ulong nowMs)
    {
        if (write.ExpiresAtMs == 0 || write.ExpiresAtMs > nowMs) return false;
        if (write.Condition.Kind == ConditionKind.IfAbsent) Keep(write.Key.Span);
        else SkipExpired(write.Key.Span);
        return true;
    }

    /// <summary>Returns the condition of a key's write, or null if the plan has none.</summary>
    public WriteCondition? ConditionOf(ReadOnlySpan<byte> key) =>
        _planned.TryGetValue(Encoding.Latin1.GetString(key), out var planned) ? planned.Condition : null;

    /// <summary>Returns the size of the value that a key's write replaces.</summary>
    public int OldBytesOf(ReadOnlySpan<byte> key) => _planned.GetValueOrDefault(Encoding.Latin1.GetString(key)).OldBytes;

    /// <summary>Ends the plan, and returns the deletions of the stored keys that were not wanted.</summary>
    /// <param name="prunes">If not, those keys are kept.</param>
    public List<WriteOperation> End(bool prunes)
    {
        List<WriteOperation> deletions =
        [
            .. from other in _stored
               where prunes && !other.Value.IsInUse
               let condition = WriteCondition.IfRevision(other.Value.Revision)
               select Note("delete", other.Value, new WriteOperation(WriteKind.Delete, Encoding.Latin1.GetBytes(other.Key), Condition: condition)),
        ];
        Counts = Counts with { Deleted = deletions.Count, Kept = Counts.Kept + _stored.Count - deletions.Count };
        return deletions;
    }

    private static PlannedChange ChangeOf(string key, Planned planned) =>
        new(planned.Action, Encoding.Latin1.GetBytes(key), planned.Diff) { Step = planned.Step };

    private void Add(in ScanRecord record)
    {
        var keepsValue = detail >= PlanDetail.MaskedValues && record.Value.Length <= ValueDiff.MaxBytes && _valueBytes < MaxTextBytes;
        if (keepsValue) _valueBytes += record.Value.Length;
        _stored[Encoding.Latin1.GetString(record.Key.Span)] = new Stored(
            XxHash128.HashToUInt128(record.Value.Span), record.Value.Length, record.ExpiresAtMs ?? 0,
            !ReplacesLeased && TurnRecord.BelongsToProgram(record), record.Lease != 0, record.Revision,
            keepsValue ? record.Value.ToArray() : null);
    }

    private static bool HasSecret(in Stored stored, in WriteOperation write) =>
        SecretKeys.Matches(write.Key.Span) || SecretKeys.AreIn(write.Value.Span) || SecretKeys.AreIn(stored.Value);

    private WriteOperation Note(string action, in Stored stored, in WriteOperation write, UndoStep? step = null)
    {
        var diff = detail < PlanDetail.MaskedValues ? null
            : detail == PlanDetail.MaskedValues && HasSecret(stored, write) ? SecretKeys.Mask
            : ValueDiff.Of(_diffBytes < MaxTextBytes ? stored.Value : null, stored.Bytes, write.Value.Span);
        _diffBytes += 2L * (diff?.Length ?? 0);
        _planned[Encoding.Latin1.GetString(write.Key.Span)] =
            new Planned(action, write.Condition, stored.Bytes, write.Value.Length, diff, step);
        return write;
    }

    private readonly record struct Planned(
        string Action, WriteCondition Condition, int OldBytes, int NewBytes, string? Diff, UndoStep? Step);

    /// <summary>The hash of a value is enough to compare it.</summary>
    private readonly record struct Stored(
        UInt128 ValueHash, int Bytes, ulong ExpiresAtMs, bool IsInUse, bool IsLeased, WireRevision Revision,
        byte[]? Value);
}
