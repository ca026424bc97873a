using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.StateMachine;

/// <summary>Checks entries: whether one from another node may enter the log here, and whether this release can apply an entry of the log.</summary>
public static class EntryCheck
{
    private const int KnownFlags = EntryHeader.FastFlag | EntryHeader.IdFlag | EntryHeader.SystemFlag;

    /// <summary>
    /// Whether the payload has a header, and then exactly what its kind needs. Other payloads never enter the log, because they could not be applied,
    /// and would stop this node at every start.
    /// </summary>
    /// <remarks>An entry that this release does not know may enter the log. A newer release will apply it from there.</remarks>
    public static bool IsWellFormed(ReadOnlySpan<byte> payload)
    {
        if (payload.Length < EntryHeader.Size) return false;
        if (UnknownHeadOf(payload) is not null) return true;
        var hasId = EntryHeader.MarksId(payload);
        return (EntryKind)payload[0] switch
        {
            EntryKind.Write => HoldsId(payload) && HoldsOperations(payload, EntryOperations.StartOf(payload), isDetached: false),
            EntryKind.Merge => !hasId && HoldsOperations(payload, MergeHead.OperationsAt, isDetached: true),
            EntryKind.Configuration => !hasId && HoldsConfiguration(payload[EntryHeader.Size..]),
            EntryKind.NoOp or EntryKind.Hash => !hasId,
            EntryKind.GcHorizon => !hasId && payload.Length == GcHorizonEntry.Size,
            _ => true,
        };
    }

    /// <summary>
    /// Names the part of an entry that this release does not know, or null. Such an entry must not be skipped. Otherwise replicas of different
    /// releases would differ, and nobody would notice.
    /// </summary>
    /// <param name="payload">Well-formed.</param>
    public static string? UnknownOf(ReadOnlySpan<byte> payload)
    {
        if (UnknownHeadOf(payload) is { } unknown) return unknown;
        if ((EntryKind)payload[0] is not (EntryKind.Write or EntryKind.Merge)) return null;
        foreach (var operation in (EntryKind)payload[0] == EntryKind.Merge ? EntryOperations.OfMerge(payload) : EntryOperations.Of(payload))
            if (!operation.IsKnown) return operation.Unknown;
        return null;
    }

    private static string? UnknownHeadOf(ReadOnlySpan<byte> payload) =>
        payload[0] is > (byte)EntryKind.Hash ? $"log entry kind {payload[0]}"
        : (payload[1] & ~KnownFlags) != 0 ? $"log entry flag {payload[1] & ~KnownFlags}"
        : null;

    /// <summary>A fast write has no id, because it may become a detached write, which is not judged when it is applied.</summary>
    private static bool HoldsId(ReadOnlySpan<byte> payload) =>
        EntryId.IsWellFormed(payload) && (payload[1] & (EntryHeader.FastFlag | EntryHeader.IdFlag)) != (EntryHeader.FastFlag | EntryHeader.IdFlag);

    private static bool HoldsOperations(ReadOnlySpan<byte> payload, int start, bool isDetached)
    {
        if (payload.Length < start) return false;
        var rest = payload[start..];
        for (var left = EntryOperations.CountIn(payload, start); left > 0; left--)
            if (!WriteOperationView.TryTake(ref rest, out var operation) || (operation.IsKnown && !Fits(operation, isDetached))) return false;
        return rest.IsEmpty;
    }

    /// <summary>A detached write has no condition and checks nothing, because its client got the answer long ago.</summary>
    private static bool Fits(in WriteOperationView operation, bool isDetached) =>
        operation.Key.Length is > 0 and <= Limits.KeyBytes && operation.Value.Length <= Limits.ValueBytes
        && (operation.Kind == WriteKind.Put || operation.Value.IsEmpty) && !(isDetached && (operation.Condition.Kind != ConditionKind.None || operation.Kind == WriteKind.Check));

    private static bool HoldsConfiguration(ReadOnlySpan<byte> bytes)
    {
        try
        {
            RaftConfiguration.Decode(bytes);
            return true;
        }
        catch (FormatException)
        {
            return false;
        }
    }
}
