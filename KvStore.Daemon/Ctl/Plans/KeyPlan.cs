using System.IO.Hashing;
using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Plans;

/// <summary>
/// Compares wanted records with the stored ones, and returns the writes that make them equal. Each has the condition that
/// its key is still as it was read. Records with a lease stay, because they belong to running programs.
/// </summary>
/// <param name="detail">How much <see cref="Changes"/> says. With less, the plan needs less memory.</param>
internal sealed class KeyPlan(PlanDetail detail)
{
    /// <summary>The memory for old values, and again for diffs. Beyond it, a diff names only the sizes.</summary>
    private const long MaxTextBytes = 64 << 20;

    /// <summary>Each of the records that are read together may have 16 MiB.</summary>
    private const int ReadAtOnce = 32;

    /// <summary>By the key as Latin-1, which gives each byte a character of its own.</summary>
    private readonly Dictionary<string, Stored> _stored = [];
    private readonly List<PlannedChange> _changes = [];
    private long _valueBytes;
    private long _diffBytes;

    /// <summary>Whether it describes a command that treats a record with a lease as any other.</summary>
    public bool ReplacesLeased { get; init; }

    public PlanCounts Counts { get; private set; }

    /// <summary>The stored keys that were not wanted so far.</summary>
    public IEnumerable<byte[]> OtherKeys => _stored.Keys.Select(Encoding.Latin1.GetBytes);

    /// <summary>The first key that was wanted, but has a lease.</summary>
    public byte[]? LeasedKey { get; private set; }

    /// <summary>The changes in key order.</summary>
    public IReadOnlyList<PlannedChange> Changes => [.. _changes.OrderBy(change => change.Key, KeyComparer.Instance)];

    /// <summary>Whether a byte is a letter or a digit. A prefix that ends with one also covers longer names.</summary>
    public static bool IsInName(byte letter) => char.IsAsciiLetterOrDigit((char)letter) || letter >= 0x80;

    /// <summary>Reads the stored records with a prefix.</summary>
    public async Task ScanAsync(KvClient client, byte[] prefix, CtlContext context)
    {
        var request = new ScanRequest { Consistency = ReadConsistency.Quorum, Prefix = prefix, LimitRecords = Limits.ScanRecords };
        await foreach (var page in context.ScanAsync(client, request))
            foreach (var record in page.Records) Add(record);
    }

    /// <summary>Reads the stored records of some keys.</summary>
    public async Task ReadAsync(KvClient client, IEnumerable<ReadOnlyMemory<byte>> keys, CtlContext context)
    {
        foreach (var some in keys.Chunk(ReadAtOnce))
            foreach (var (key, read) in some.Zip(await client.GetManyAsync(some, ReadOptions.Quorum, context.Interrupted))) Add(key, read);
    }

    /// <exception cref="KvException">The key could not be read.</exception>
    public void Add(ReadOnlyMemory<byte> key, in ReadResult read)
    {
        if (read.Error != KvError.None) throw new KvException(read.Error, read.ErrorMessage);
        if (read.Found) Add(new ScanRecord(key, read.Value, read.Revision, read.ExpiresAtMs) { Lease = read.Lease });
    }

    /// <summary>Returns the revision of a key that was read. It is none if the key is absent, and null if it has a lease.</summary>
    public WireRevision? RevisionOf(ReadOnlySpan<byte> key) =>
        _stored.GetValueOrDefault(Encoding.Latin1.GetString(key)) is { IsLeased: false } stored ? stored.Revision : null;

    /// <summary>Returns the write that a wanted record needs, or null. Call it once for each key.</summary>
    /// <param name="replaces">Whether a stored record that differs is replaced.</param>
    public WriteOperation? Want(in WriteOperation put, bool replaces = true)
    {
        if (!_stored.Remove(Encoding.Latin1.GetString(put.Key.Span), out var stored))
        {
            Counts = Counts with { Added = Counts.Added + 1 };
            return Note("add", new Stored { Value = [] }, put with { Condition = WriteCondition.IfAbsent });
        }

        if (stored.IsLeased) LeasedKey ??= put.Key.ToArray();
        var isEqual = stored.ValueHash == XxHash128.HashToUInt128(put.Value.Span) && stored.ExpiresAtMs == put.ExpiresAtMs && put.TtlMs == 0;
        if (!replaces || stored.IsLeased || isEqual)
        {
            Counts = Counts with { Kept = Counts.Kept + 1 };
            return null;
        }

        Counts = Counts with { Replaced = Counts.Replaced + 1 };
        return Note("replace", stored, put with { Condition = WriteCondition.IfRevision(stored.Revision) });
    }

    /// <summary>Leaves a key as it is. Returns whether it has a record.</summary>
    public bool Keep(ReadOnlySpan<byte> key)
    {
        if (!_stored.Remove(Encoding.Latin1.GetString(key))) return false;
        Counts = Counts with { Kept = Counts.Kept + 1 };
        return true;
    }

    /// <summary>Ends the plan, and returns the deletions of the stored keys that were not wanted.</summary>
    /// <param name="prunes">If not, those keys are kept.</param>
    public List<WriteOperation> End(bool prunes)
    {
        List<WriteOperation> deletions =
        [
            .. from other in _stored
               where prunes && !other.Value.IsLeased
               let condition = WriteCondition.IfRevision(other.Value.Revision)
               select Note("delete", other.Value, new WriteOperation(WriteKind.Delete, Encoding.Latin1.GetBytes(other.Key), Condition: condition)),
        ];
        Counts = Counts with { Deleted = deletions.Count, Kept = Counts.Kept + _stored.Count - deletions.Count };
        return deletions;
    }

    private void Add(in ScanRecord record)
    {
        var keepsValue = detail == PlanDetail.Values && record.Value.Length <= ValueDiff.MaxBytes && _valueBytes < MaxTextBytes;
        if (keepsValue) _valueBytes += record.Value.Length;
        _stored[Encoding.Latin1.GetString(record.Key.Span)] = new Stored(
            XxHash128.HashToUInt128(record.Value.Span), record.Value.Length, record.ExpiresAtMs ?? 0, record.Lease != 0 && !ReplacesLeased,
            record.Revision, keepsValue ? record.Value.ToArray() : null);
    }

    private WriteOperation Note(string action, in Stored stored, in WriteOperation write)
    {
        var diff = detail == PlanDetail.Values ? ValueDiff.Of(_diffBytes < MaxTextBytes ? stored.Value : null, stored.Bytes, write.Value.Span) : null;
        _diffBytes += 2L * (diff?.Length ?? 0);
        if (detail != PlanDetail.Counts) _changes.Add(new PlannedChange(action, write.Key.ToArray(), diff));
        return write;
    }

    /// <summary>The hash of a value is enough to compare it.</summary>
    private readonly record struct Stored(UInt128 ValueHash, int Bytes, ulong ExpiresAtMs, bool IsLeased, WireRevision Revision, byte[]? Value);
}
