using System.Buffers.Binary;
using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.StateMachine;

/// <summary>The fixed part of every entry payload: kind, flags, the node that proposed the entry, and its hybrid timestamp.</summary>
/// <remarks>
/// Layout, little-endian: u8 kind, u8 flags (1: acknowledged by the leader alone, "fast"; 2: an <see cref="EntryId"/>
/// follows; 4: it writes system records; 8: it guards locks), u16 origin node, u64 timestamp ticks. The rest depends on
/// the kind (<see cref="EntryKinds"/>). The entry has the same bytes in the WAL, on the wire to the followers, and in
/// memory.
/// </remarks>
internal readonly record struct EntryHeader(EntryKind Kind, bool Fast, NodeId Origin, ulong Ticks)
{
    public const int Size = 12;
    internal const int FastFlag = 1;
    internal const int IdFlag = 2;
    internal const int SystemFlag = 4;
    internal const int LocksFlag = 8;

    /// <summary>Whether a Write is to system records, which the cluster keeps for itself and clients do not see.</summary>
    public bool IsSystem { get; init; }

    /// <summary>Whether a Write has an idempotency id (<see cref="EntryId"/>).</summary>
    public bool HasId { get; init; }

    /// <summary>Whether a strong Write may mark or evict a lock, and fails if it would break one.</summary>
    public bool GuardsLocks { get; init; }

    public HybridTimestamp Timestamp => new(Ticks, Origin);

    /// <summary>Reads <see cref="HasId"/> from a payload whose header may otherwise still be empty.</summary>
    internal static bool MarksId(ReadOnlySpan<byte> payload) => (payload[1] & IdFlag) != 0;

    internal static void MarkId(Span<byte> payload) => payload[1] |= IdFlag;

    public void Write(Span<byte> destination)
    {
        destination[0] = (byte)Kind;
        destination[1] = (byte)((Fast ? FastFlag : 0) | (HasId ? IdFlag : 0) | (IsSystem ? SystemFlag : 0)
            | (GuardsLocks ? LocksFlag : 0));
        BinaryPrimitives.WriteUInt16LittleEndian(destination[2..], Origin.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(destination[4..], Ticks);
    }

    /// <exception cref="InvariantException">The payload is shorter than a header. Entries have checksums wherever they are kept, so this is a bug.</exception>
    public static EntryHeader Read(ReadOnlySpan<byte> payload)
    {
        Invariant.Check(payload.Length >= Size);
        return new EntryHeader(
            (EntryKind)payload[0],
            (payload[1] & FastFlag) != 0,
            new NodeId(BinaryPrimitives.ReadUInt16LittleEndian(payload[2..])),
            BinaryPrimitives.ReadUInt64LittleEndian(payload[4..]))
        {
            IsSystem = (payload[1] & SystemFlag) != 0,
            HasId = MarksId(payload),
            GuardsLocks = (payload[1] & LocksFlag) != 0,
        };
    }
}

/// <summary>
/// The last part of a Write or Merge entry: a u16 count, then the operations as the client sent them, except that expiries are absolute. A
/// <see cref="KeyHistoryNote"/> may follow.
/// </summary>
internal static class EntryOperations
{
    /// <summary>Where the operations of a Write without an id begin in the payload.</summary>
    public const int Start = EntryHeader.Size + sizeof(ushort);

    /// <summary>Where the operations begin in the payload of a Write. Its header may still be empty.</summary>
    public static int StartOf(ReadOnlySpan<byte> payload) => Start + EntryId.SizeIn(payload);

    /// <param name="payload">A Write. Its header may still be empty.</param>
    public static WriteOperations Of(ReadOnlySpan<byte> payload) => In(payload, StartOf(payload));

    /// <param name="payload">A Merge.</param>
    public static WriteOperations OfMerge(ReadOnlySpan<byte> payload) => In(payload, MergeHead.OperationsAt);

    /// <param name="operations">A count, then the operations.</param>
    public static WriteOperations InCounted(ReadOnlySpan<byte> operations) => In(operations, sizeof(ushort));

    /// <param name="payload">A whole payload.</param>
    /// <param name="start">The offset of the operations. Their count precedes them.</param>
    internal static int CountIn(ReadOnlySpan<byte> payload, int start)
    {
        Invariant.Check(payload.Length >= start);
        return BinaryPrimitives.ReadUInt16LittleEndian(payload[(start - sizeof(ushort))..]);
    }

    /// <summary>Whether the payload ends with exactly as many valid operations as its count says, and at most a note.</summary>
    internal static bool AreWellFormed(ReadOnlySpan<byte> payload, int start, bool isDetached)
    {
        if (payload.Length < start) return false;
        var rest = payload[start..];
        var changesLease = false;
        for (var left = CountIn(payload, start); left > 0; left--)
        {
            if (!WriteOperationView.TryTake(ref rest, out var operation) || (operation.IsKnown && !IsValid(operation, isDetached))) return false;
            changesLease |= operation.IsOnLease;
        }

        // An etcd transaction may attach its keys to several leases.
        return KeyHistoryNote.IsWellFormed(rest) && !(changesLease && In(payload, start).MixLeases);
    }

    /// <summary>Names what only a newer release knows of the operations, or returns null.</summary>
    internal static string? UnknownIn(WriteOperations operations)
    {
        foreach (var operation in operations)
            if (!operation.IsKnown) return operation.Unknown;
        return null;
    }

    /// <summary>A detached write has no condition, no check and no result, because its client was answered long ago.</summary>
    private static bool IsValid(in WriteOperationView operation, bool isDetached) =>
        operation.Key.Length is > 0 and <= Limits.KeyBytes && operation.Value.Length <= Limits.ValueBytes
        && (operation.ReadsState ? operation.Fault is null : operation.Kind == WriteKind.Put || operation.Value.IsEmpty)
        && !(isDetached && (operation.Condition.Kind != ConditionKind.None || operation.Kind == WriteKind.Check || operation.ReadsState));

    private static WriteOperations In(ReadOnlySpan<byte> payload, int start) => new(CountIn(payload, start), payload[start..]);
}
