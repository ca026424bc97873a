using KvStore.Protocol.Messages;

namespace KvStore.Core.SnapshotFiles;

/// <summary>Checks what checksums do not: that all records are there, in order, and match the totals at the end of the file.</summary>
internal sealed class SnapshotCheck(SnapshotHead head)
{
    private readonly Dictionary<(ushort Partition, ushort Attempt), Seen> _seen = [];

    private sealed class Seen
    {
        public uint Parts { get; set; }

        public bool HasDeletion { get; set; }

        public SnapshotTally Tally { get; set; }

        public byte[] LastKey { get; set; } = [];
    }

    /// <summary>Reads a file to its end.</summary>
    /// <param name="progress">Gets the position after each part.</param>
    /// <exception cref="SnapshotException">The file is corrupt or incomplete.</exception>
    public static SnapshotEnd Run(SnapshotReader reader, Action<long>? progress = null)
    {
        var check = new SnapshotCheck(reader.Head);
        while (reader.MoveNext())
        {
            check.Take(reader.Partition, reader.Attempt, reader.Number, reader.Records());
            progress?.Invoke(reader.Position);
        }

        check.Compare(reader.End!, isIncrement: reader.Previous is not null);
        return reader.End!;
    }

    private void Take(ushort partition, ushort attempt, uint number, ReadOnlySpan<byte> records)
    {
        if (partition >= head.Partitions) throw new SnapshotException($"there is no partition {partition}: the head speaks of {head.Partitions}");
        if (!_seen.TryGetValue((partition, attempt), out var seen)) _seen.Add((partition, attempt), seen = new Seen());
        if (number != seen.Parts) throw new SnapshotException($"partition {partition}: there is part {number} where {seen.Parts} was expected");
        seen.Parts++;
        seen.Tally += SnapshotTally.Of(records);
        ReadOnlySpan<byte> last = seen.LastKey;
        while (SnapshotRecord.TryTake(ref records, out var record))
        {
            if (record.Key.SequenceCompareTo(last) <= 0) throw new SnapshotException($"partition {partition}: the keys are out of order");
            last = record.Key;
            seen.HasDeletion |= record.IsDeletion;
        }

        seen.LastKey = last.ToArray();
    }

    private void Compare(SnapshotEnd end, bool isIncrement)
    {
        if (end.Partitions.Count != head.Partitions)
            throw new SnapshotException($"there are {head.Partitions} partitions according to the head, and {end.Partitions.Count} according to the end");
        for (ushort partition = 0; partition < end.Partitions.Count; partition++)
        {
            var stated = end.Partitions[partition];
            var seen = _seen.GetValueOrDefault((partition, stated.Attempt)) ?? new Seen();
            if (stated.IsIncremental ? !isIncrement : seen.HasDeletion)
                throw new SnapshotException($"partition {partition} has changes where all records are expected");
            if (seen.Parts != stated.Parts || seen.Tally != stated.Tally)
                throw new SnapshotException($"partition {partition}: the records do not match their number and digest at the end of the file");
        }
    }
}
