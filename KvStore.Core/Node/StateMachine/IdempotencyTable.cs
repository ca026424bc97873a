using System.Buffers.Binary;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.StateMachine;

/// <summary>Why an idempotency id alone leaves its write without effect.</summary>
public enum IdRefusal : byte
{
    None,

    /// <summary>Its time is over, so nobody remembers whether it was known.</summary>
    Expired,

    /// <summary>It belongs to another request.</summary>
    Reused,

    /// <summary>Somebody asked for the outcome before the write was applied. So it never will be. The answer to the question.</summary>
    Cancelled,

    /// <summary>As above. The answer to the write.</summary>
    TooLate,
}

/// <summary>What became of the first request with an idempotency id.</summary>
/// <param name="RequestHash">See <see cref="EntryId"/>.</param>
internal readonly record struct FirstVerdict(ulong RequestHash, PartitionStateMachine.Outcome Outcome);

/// <summary>
/// Remembers what became of writes with an idempotency id: a record that the cluster keeps for itself, beside the others of the partition, until the
/// id's time is over. As deterministic as the rest of the <see cref="PartitionStateMachine"/>.
/// </summary>
internal static class IdempotencyTable
{
    public const int MaxKeyBytes = 1 + Limits.RequestIdBytes;

    private const byte Prefix = (byte)'i';
    private const byte AppliedFlag = 1;
    private const byte ExistedFlag = 2;
    private const byte CancelledFlag = 4;
    private const int HeadBytes = 1 + sizeof(ulong);
    private const int MaxValueBytes = HeadBytes + sizeof(ushort) + WireRevision.Size;

    /// <summary>
    /// 'i', the id's end (big-endian), its name. So ids that end together stand together in tables.
    /// </summary>
    /// <param name="id">Encoded.</param>
    public static ReadOnlySpan<byte> KeyOf(ReadOnlySpan<byte> id, Span<byte> buffer)
    {
        buffer[0] = Prefix;
        BinaryPrimitives.WriteUInt64BigEndian(buffer[1..], IdempotencyId.EndOf(id));
        id[sizeof(ulong)..].CopyTo(buffer[(1 + sizeof(ulong))..]);
        return buffer[..(1 + id.Length)];
    }

    /// <summary>Decides what the id of a write says, as of the entry before. False if only the disk knows.</summary>
    /// <param name="nowMs">Log time.</param>
    /// <param name="records">What was read from the tables for this entry.</param>
    /// <param name="isDecided">The outcome is that of the write. Otherwise this is its first attempt.</param>
    public static bool TryJudge(
        PartitionStore store, ReadOnlySpan<byte> payload, long nowMs, WriteRecords? records, out bool isDecided, ref PartitionStateMachine.Outcome outcome)
    {
        var request = EntryId.Read(payload);
        isDecided = IdempotencyId.EndOf(request.Id) <= (ulong)nowMs;
        if (isDecided)
        {
            outcome = Refused(IdRefusal.Expired, new Revision(default, new HybridTimestamp((ulong)nowMs << 16, EntryHeader.Read(payload).Origin)));
            return true;
        }

        var first = records?.First;
        if (records is null && !TryFind(store, KeyOf(request.Id, stackalloc byte[MaxKeyBytes]), mayWait: false, out first)) return false;
        isDecided = first is not null;
        if (first is { } known)
        {
            outcome = known.RequestHash == request.RequestHash || IsQuestion(payload) ? known.Outcome
                : Refused(known.Outcome.Refusal == IdRefusal.Cancelled ? IdRefusal.TooLate : IdRefusal.Reused);
        }
        else if (IsQuestion(payload)) outcome = Refused(IdRefusal.Cancelled);
        return true;
    }

    /// <summary>Whether the idempotency id of a write can be looked up without the disk.</summary>
    public static bool IsInMemory(PartitionStore store, ReadOnlySpan<byte> payload) =>
        TryFind(store, KeyOf(EntryId.Read(payload).Id, stackalloc byte[MaxKeyBytes]), mayWait: false, out _);

    /// <summary>Looks for what became of the first request with an id. Null if there was none. False if only the disk has it, and the caller may not wait for it.</summary>
    /// <param name="key">See <see cref="KeyOf"/>.</param>
    public static bool TryFind(PartitionStore store, ReadOnlySpan<byte> key, bool mayWait, out FirstVerdict? first)
    {
        first = null;
        using var view = store.PinSystem();
        var lookup = mayWait
            ? view.Find(key, includeOverlay: false, MaxValueBytes, out var info, out var value)
            : view.FindInMemory(key, includeOverlay: false, out info, out value);
        if (lookup == Lookup.Found) first = Decode(info.Revision, value);
        return lookup != Lookup.NeedsDisk;
    }

    /// <summary>Remembers what became of a write. The caller publishes it.</summary>
    /// <param name="entry">Its revision.</param>
    /// <param name="payload">It.</param>
    public static void Add(PartitionStore store, Revision entry, ReadOnlySpan<byte> payload, in PartitionStateMachine.Outcome outcome)
    {
        var request = EntryId.Read(payload);
        var key = KeyOf(request.Id, stackalloc byte[MaxKeyBytes]);
        Span<byte> value = stackalloc byte[MaxValueBytes];
        var isApplied = outcome.Applied ? AppliedFlag : (byte)0;
        var isCancelled = outcome.Refusal == IdRefusal.Cancelled ? CancelledFlag : (byte)0;
        value[0] = (byte)(isApplied | isCancelled | (outcome.Existed ? ExistedFlag : 0));
        BinaryPrimitives.WriteUInt64LittleEndian(value[1..], request.RequestHash);
        if (isApplied != 0 || isCancelled != 0) value = value[..HeadBytes];
        else WriteFailure(value[HeadBytes..], outcome);
        store.PutSystem(entry.Version.Index, key, value, new RecordInfo(entry, (long)IdempotencyId.EndOf(request.Id), false));
    }

    /// <summary>Whether the request only wants to know what became of the write with its id: a lone check without a condition.</summary>
    private static bool IsQuestion(ReadOnlySpan<byte> payload)
    {
        if (EntryOperations.CountIn(payload, EntryOperations.StartOf(payload)) != 1) return false;
        foreach (var operation in EntryOperations.Of(payload)) return operation.Kind == WriteKind.Check && operation.ConditionKind == ConditionKind.None;
        return false;
    }

    private static PartitionStateMachine.Outcome Refused(IdRefusal refusal, Revision current = default) => new(false, false, current) { Refusal = refusal };

    /// <summary>Which condition failed, and what the record was: u16 operation, revision.</summary>
    private static void WriteFailure(Span<byte> destination, in PartitionStateMachine.Outcome outcome)
    {
        var met = outcome.Current;
        BinaryPrimitives.WriteUInt16LittleEndian(destination, (ushort)outcome.FailedAt);
        BinaryPrimitives.WriteUInt64LittleEndian(destination[2..], met.Version.Term.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(destination[10..], met.Version.Index.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(destination[18..], met.Timestamp.Ticks);
        BinaryPrimitives.WriteUInt16LittleEndian(destination[26..], met.Timestamp.Node.Value);
    }

    private static FirstVerdict Decode(Revision entry, ReadOnlySpan<byte> value)
    {
        var hash = BinaryPrimitives.ReadUInt64LittleEndian(value[1..]);
        var existed = (value[0] & ExistedFlag) != 0;
        if ((value[0] & CancelledFlag) != 0) return new FirstVerdict(hash, Refused(IdRefusal.Cancelled));
        if ((value[0] & AppliedFlag) != 0) return new FirstVerdict(hash, new PartitionStateMachine.Outcome(true, existed, entry));
        var failure = value[HeadBytes..];
        var met = new Revision(
            new Primitives.Version(new Term(BinaryPrimitives.ReadUInt64LittleEndian(failure[2..])), new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(failure[10..]))),
            new HybridTimestamp(BinaryPrimitives.ReadUInt64LittleEndian(failure[18..]), new NodeId(BinaryPrimitives.ReadUInt16LittleEndian(failure[26..]))));
        return new FirstVerdict(hash, new PartitionStateMachine.Outcome(false, existed, met, BinaryPrimitives.ReadUInt16LittleEndian(failure)));
    }
}
