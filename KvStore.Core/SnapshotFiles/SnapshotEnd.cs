using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.SnapshotFiles;

/// <summary>What a snapshot holds of one partition: all that was committed up to one entry.</summary>
/// <param name="Attempt">Only parts of this attempt count. Earlier ones were interrupted.</param>
/// <param name="Parts">The number of its parts.</param>
/// <param name="Term">The term of the entry.</param>
/// <param name="Index">The index of the entry.</param>
/// <param name="Tally">The tally of the records.</param>
internal readonly record struct SnapshotPartition(ushort Attempt, uint Parts, ulong Term, ulong Index, SnapshotTally Tally)
{
    /// <summary>Whether it has only the changes since the previous file. Otherwise it replaces all earlier files.</summary>
    internal bool IsIncremental { get; init; }

    /// <summary>The cluster time by which expired records were left out, or 0 if it is unknown.</summary>
    internal ulong TimeMs { get; init; }

    /// <summary>The hybrid clock ticks of the entry, or 0 if they are unknown.</summary>
    internal ulong LogTime { get; init; }

    /// <summary>Adds what the node has said about the export.</summary>
    internal SnapshotPartition With(CutReply pin) =>
        this with { IsIncremental = pin.IsIncremental, TimeMs = pin.TimeMs, LogTime = pin.LogTime };
}

/// <summary>
/// The last block of a snapshot file. Without it, the file is incomplete. It has u64 ended at, and for each partition, from 0 on, an element with the fields of
/// <see cref="SnapshotPartition"/>. Then follow u64 as of, u32 pause, and the history policies if there are any.
/// </summary>
/// <param name="EndedAtMs">Milliseconds since the Unix epoch.</param>
internal sealed record SnapshotEnd(ulong EndedAtMs, IReadOnlyList<SnapshotPartition> Partitions)
{
    /// <summary>The tally of all partitions.</summary>
    public SnapshotTally Tally => Partitions.Aggregate(default(SnapshotTally), (sum, partition) => sum + partition.Tally);

    /// <summary>The moment of the cut, since the Unix epoch. 0 if the partitions are of different moments.</summary>
    internal ulong AsOfMs { get; init; }

    /// <summary>The longest time for which an attempt at the cut paused writes.</summary>
    internal uint PauseUs { get; init; }

    internal HistoryPolicies Policies { get; init; } = HistoryPolicies.None;

    internal bool IsConsistent => AsOfMs != 0;

    /// <summary>The time of the restore point. The file has no later write.</summary>
    internal long TimeMs => (long)(IsConsistent ? AsOfMs : EndedAtMs);

    internal void Write(ref WireWriter writer)
    {
        writer.UInt64(EndedAtMs);
        writer.List(Partitions, static (ref WireWriter element, SnapshotPartition partition) =>
        {
            element.UInt16(partition.Attempt);
            element.UInt32(partition.Parts);
            element.UInt64(partition.Term);
            element.UInt64(partition.Index);
            element.UInt64(partition.Tally.Records);
            element.UInt64(partition.Tally.Bytes);
            element.UInt64(partition.Tally.Expiring);
            element.UInt64(partition.Tally.Digest);
            element.Bool(partition.IsIncremental);
            element.UInt64(partition.TimeMs);
            element.UInt64(partition.LogTime);
        });
        writer.UInt64(AsOfMs);
        writer.UInt32(PauseUs);
        if (!Policies.IsEmpty) Policies.Encode(ref writer);
    }

    internal static SnapshotEnd Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new SnapshotEnd(reader.ReadUInt64(), reader.ReadList(
            static (ref WireReader element) => new SnapshotPartition(
                element.ReadUInt16(), element.ReadUInt32(), element.ReadUInt64(), element.ReadUInt64(),
                new SnapshotTally(element.ReadUInt64(), element.ReadUInt64(), element.ReadUInt64(), element.ReadUInt64()))
            {
                IsIncremental = element.ReadBool(),
                TimeMs = element.ReadUInt64(),
                LogTime = element.ReadUInt64(),
            },
            Limits.MaxPartitions))
        {
            AsOfMs = reader.ReadUInt64(),
            PauseUs = reader.ReadUInt32(),
            Policies = reader.Remaining > 0 ? HistoryPolicies.Decode(ref reader) : HistoryPolicies.None,
        };
    }
}
