using System.Buffers.Binary;
using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.StateMachine;

/// <summary>Why a write has no effect because of its idempotency id.</summary>
internal enum IdRefusal : byte
{
    None,

    /// <summary>The id has expired, so the table can no longer tell whether it was used.</summary>
    Expired,

    /// <summary>The id belongs to another request.</summary>
    Reused,

    /// <summary>The answer to a client that asks for the outcome before the write was applied. The write will then never be applied.</summary>
    Cancelled,

    /// <summary>The answer to a write that arrives after its id was cancelled.</summary>
    TooLate,
}

/// <summary>The outcome of the first request with an idempotency id.</summary>
/// <param name="RequestHash">See <see cref="EntryId"/>.</param>
internal readonly record struct FirstVerdict(ulong RequestHash, PartitionStateMachine.Outcome Outcome)
{
    public long ExpiresAtMs { get; init; }
}

/// <summary>
/// Stores the outcome of each write with an idempotency id, as a system record of its partition, until the id expires. It is as deterministic as the rest of
/// the <see cref="PartitionStateMachine"/>.
/// </summary>
internal static class IdempotencyTable
{
    public const int MaxKeyBytes = 1 + Limits.RequestIdBytes;

    /// <summary>The ids that a client makes itself end with their request, which is well before this.</summary>
    private const long ShortLivedMs = 120_000;

    private const byte Prefix = (byte)'i';
    private const byte UuidPrefix = (byte)'u';
    private const byte AppliedFlag = 1;
    private const byte ExistedFlag = 2;
    private const byte CancelledFlag = 4;
    private const int HeadBytes = 1 + sizeof(ulong);
    private const int FailureBytes = sizeof(ushort) + WireRevision.Size;

    /// <summary>
    /// The key is 'i', the id's expiry (big-endian), and its name. So ids that expire together are adjacent in tables. An id without an expiry has 'u'.
    /// </summary>
    /// <param name="id">The encoded id.</param>
    public static ReadOnlySpan<byte> KeyOf(ReadOnlySpan<byte> id, Span<byte> buffer)
    {
        buffer[0] = HasNoExpiry(id) ? UuidPrefix : Prefix;
        BinaryPrimitives.WriteUInt64BigEndian(buffer[1..], IdempotencyId.EndOf(id));
        id[sizeof(ulong)..].CopyTo(buffer[(1 + sizeof(ulong))..]);
        return buffer[..(1 + id.Length)];
    }

    /// <summary>Looks up the id of a write, as of the previous entry. Returns false if that needs the disk.</summary>
    /// <param name="nowMs">Log time.</param>
    /// <param name="records">The records that were read from the tables for this entry.</param>
    /// <param name="isDecided">True if the id alone decides the outcome. Otherwise this is the first attempt of the write.</param>
    public static bool TryJudge(
        PartitionStore store, ReadOnlySpan<byte> payload, long nowMs, WriteRecords? records, out bool isDecided, ref PartitionStateMachine.Outcome outcome)
    {
        var request = EntryId.Read(payload);
        isDecided = IdempotencyId.EndOf(request.Id) <= (ulong)nowMs;
        if (isDecided)
        {
            outcome = Refused(IdRefusal.Expired, new Revision(default, new HybridTimestamp(HybridTime.TicksOf(nowMs), EntryHeader.Read(payload).Origin)));
            return true;
        }

        var first = records?.First;
        if (records is null && !TryFind(store, KeyOf(request.Id, stackalloc byte[MaxKeyBytes]), mayWait: false, out first)) return false;
        if (first?.ExpiresAtMs <= nowMs) first = null;
        isDecided = first is not null;
        if (first is { } known)
        {
            outcome = known.RequestHash == request.RequestHash || IsOutcomeQuery(payload) ? known.Outcome
                : Refused(known.Outcome.Refusal == IdRefusal.Cancelled ? IdRefusal.TooLate : IdRefusal.Reused);
            if (outcome.Results is { } results && known.RequestHash != request.RequestHash) outcome = outcome with { Results = FirstSumOf(results) };
        }
        else if (IsOutcomeQuery(payload)) outcome = Refused(IdRefusal.Cancelled);
        return true;
    }

    /// <summary>Whether the disk is needed to look up the idempotency id of a write, or for <see cref="LoadBound"/>.</summary>
    public static bool NeedsDisk(PartitionStore store, ReadOnlySpan<byte> payload)
    {
        var id = EntryId.Read(payload).Id;
        return (HasNoExpiry(id) || store.IdBound.Covers(IdempotencyId.EndOf(id)))
            && !(store.IdBound.IsKnown && TryFind(store, KeyOf(id, stackalloc byte[MaxKeyBytes]), mayWait: false, out _));
    }

    /// <summary>Reads the unexpired ids of the partition, if their <see cref="IdExpiryBound"/> is not known yet. Blocks on the disk.</summary>
    public static void LoadBound(PartitionStore store)
    {
        var bound = store.IdBound;
        if (bound.IsKnown) return;
        using var view = store.PinSystem();

        // A write whose id has expired at log time is refused without a lookup.
        var latestMs = (ulong)HybridTime.MsOf(view.LogTime);
        try
        {
            for (var ids = ScanFrom(view, latestMs); ids.MoveNext();) latestMs = ExpiryOf(ids.Key);
        }
        catch (CorruptionException)
        {
            // The scan has reported the corruption. Lookups that avoid the corrupt block still work, so the replica need not halt.
            latestMs = ulong.MaxValue;
        }

        bound.SetInitial(latestMs);
    }

    /// <summary>
    /// Finds the outcome of the first request with an id, if there was one. Returns false if that needs the disk and the caller may not block.
    /// </summary>
    /// <param name="key">See <see cref="KeyOf"/>.</param>
    public static bool TryFind(PartitionStore store, ReadOnlySpan<byte> key, bool mayWait, out FirstVerdict? first)
    {
        first = null;
        using var view = store.PinSystem();
        if (!mayWait && key[0] == Prefix && !store.IdBound.Covers(ExpiryOf(key)) && !view.IsInActiveMemTable(key)) return true;
        var lookup = mayWait
            ? view.Find(key, includeOverlay: false, int.MaxValue, out var info, out var value)
            : view.FindInMemory(key, includeOverlay: false, out info, out value);
        if (lookup == Lookup.Found && !value.IsEmpty) first = Decode(info.Revision, value) with { ExpiresAtMs = info.ExpiresAtMs };
        return lookup != Lookup.NeedsDisk;
    }

    /// <summary>Stores the outcome of a write. The caller publishes it.</summary>
    /// <param name="entry">The revision of the write.</param>
    /// <param name="nowMs">Log time.</param>
    public static void Add(PartitionStore store, Revision entry, long nowMs, ReadOnlySpan<byte> payload, in PartitionStateMachine.Outcome outcome)
    {
        var request = EntryId.Read(payload);
        var key = KeyOf(request.Id, stackalloc byte[MaxKeyBytes]);
        Span<byte> value = stackalloc byte[HeadBytes + FailureBytes + 1];
        var isApplied = outcome.Applied ? AppliedFlag : (byte)0;
        var isCancelled = outcome.Refusal == IdRefusal.Cancelled ? CancelledFlag : (byte)0;
        value[0] = (byte)(isApplied | isCancelled | (outcome.Existed ? ExistedFlag : 0));
        BinaryPrimitives.WriteUInt64LittleEndian(value[1..], request.RequestHash);
        if (outcome.Results is { } results) value = ReturnedValues.Encode(value[..HeadBytes], results);
        else value = value[..(HeadBytes + (isApplied != 0 || isCancelled != 0 ? 0 : WriteFailure(value[HeadBytes..], outcome)))];
        var expiryMs = HasNoExpiry(request.Id) ? (ulong)nowMs + IdempotencyId.LongestMs : IdempotencyId.EndOf(request.Id);
        store.PutSystem(entry.Version.Index, key, value, new RecordInfo(entry, (long)expiryMs, false));
        if (!HasNoExpiry(request.Id)) store.IdBound.OnAdded(expiryMs);
        if (IsLongLived(payload, entry.Timestamp.WallMs)) store.RetainedBytes += key.Length + value.Length;
    }

    /// <summary>Whether a write has an id that counts towards the partition's limit.</summary>
    public static bool IsLongLived(ReadOnlySpan<byte> payload, long nowMs) =>
        EntryHeader.MarksId(payload) && IdempotencyId.EndOf(EntryId.Read(payload).Id) >= (ulong)(nowMs + ShortLivedMs);

    /// <summary>Returns the size of the ids that do not expire soon. May block on the disk.</summary>
    public static long LongLivedBytes(in ReadView system, long nowMs)
    {
        var bytes = 0L;
        for (var ids = ScanFrom(system, (ulong)(nowMs + ShortLivedMs)); ids.MoveNext();) bytes += ids.Key.Length + ids.ValueBytes;
        for (var ids = system.Scan([UuidPrefix], [UuidPrefix + 1], includeOverlay: false); ids.MoveNext();)
            if (!ids.Info.IsDead(nowMs + ShortLivedMs)) bytes += ids.Key.Length + ids.ValueBytes;
        return bytes;
    }

    private static bool HasNoExpiry(ReadOnlySpan<byte> id) => IdempotencyId.EndOf(id) == IdempotencyId.NoExpiry;

    private static RecordIterator ScanFrom(in ReadView system, ulong expiryMs)
    {
        var start = new byte[1 + sizeof(ulong)];
        start[0] = Prefix;
        BinaryPrimitives.WriteUInt64BigEndian(start.AsSpan(1), expiryMs);
        return system.Scan(start, [Prefix + 1], includeOverlay: false);
    }

    private static ulong ExpiryOf(ReadOnlySpan<byte> key) => BinaryPrimitives.ReadUInt64BigEndian(key[1..]);

    /// <summary>Whether the request only asks for the outcome of the write with its id. Such a request is a single check without a condition.</summary>
    private static bool IsOutcomeQuery(ReadOnlySpan<byte> payload)
    {
        if (EntryOperations.CountIn(payload, EntryOperations.StartOf(payload)) != 1) return false;
        foreach (var operation in EntryOperations.Of(payload))
            return operation is { Kind: WriteKind.Check, ConditionKind: ConditionKind.None, ReturnsPrevious: false };
        return false;
    }

    /// <summary>
    /// Returns what a query for the outcome may learn. Its token was checked only against the key of the query, so it gets no previous values.
    /// </summary>
    private static ReturnedValues[]? FirstSumOf(ReturnedValues[] results) =>
        Array.Find(results, result => result.Sum is not null).Sum is { } sum ? [new ReturnedValues(0, sum, null)] : null;

    private static PartitionStateMachine.Outcome Refused(IdRefusal refusal, Revision current = default) => new(false, false, current) { Refusal = refusal };

    /// <summary>
    /// Encodes which operation failed (u16), the revision that the record had, and the reason (u8) unless it is a condition. Returns the size.
    /// </summary>
    private static int WriteFailure(Span<byte> destination, in PartitionStateMachine.Outcome outcome)
    {
        var met = outcome.Current;
        BinaryPrimitives.WriteUInt16LittleEndian(destination, (ushort)outcome.FailedAt);
        BinaryPrimitives.WriteUInt64LittleEndian(destination[2..], met.Version.Term.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(destination[10..], met.Version.Index.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(destination[18..], met.Timestamp.Ticks);
        BinaryPrimitives.WriteUInt16LittleEndian(destination[26..], met.Timestamp.Node.Value);
        destination[FailureBytes] = (byte)outcome.Failure;
        return outcome.Failure == OperationFailure.Condition ? FailureBytes : FailureBytes + 1;
    }

    private static FirstVerdict Decode(Revision entry, ReadOnlySpan<byte> value)
    {
        var hash = BinaryPrimitives.ReadUInt64LittleEndian(value[1..]);
        var existed = (value[0] & ExistedFlag) != 0;
        if ((value[0] & CancelledFlag) != 0) return new FirstVerdict(hash, Refused(IdRefusal.Cancelled));
        if ((value[0] & AppliedFlag) != 0)
            return new FirstVerdict(hash, new PartitionStateMachine.Outcome(true, existed, entry) { Results = ReturnedValues.Decode(value[HeadBytes..]) });
        var failure = value[HeadBytes..];
        var reason = failure.Length > FailureBytes ? (OperationFailure)failure[FailureBytes] : OperationFailure.Condition;
        var met = new Revision(
            new Primitives.Version(
                new Term(BinaryPrimitives.ReadUInt64LittleEndian(failure[2..])), new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(failure[10..]))),
            new HybridTimestamp(BinaryPrimitives.ReadUInt64LittleEndian(failure[18..]), new NodeId(BinaryPrimitives.ReadUInt16LittleEndian(failure[26..]))));
        return new FirstVerdict(
            hash, new PartitionStateMachine.Outcome(false, existed, met, BinaryPrimitives.ReadUInt16LittleEndian(failure)) { Failure = reason });
    }
}
