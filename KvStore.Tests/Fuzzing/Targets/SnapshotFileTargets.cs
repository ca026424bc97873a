using KvStore.Protocol.Snapshots;
using KvStore.Tests.Protocol.Snapshots;

namespace KvStore.Tests.Fuzzing.Targets;

/// <summary>The file of a user's snapshot. Corruption is a <see cref="SnapshotException"/>.</summary>
internal static class SnapshotFileTargets
{
    public static IEnumerable<IDecoderTarget> All =>
    [
        new DecoderTarget
        {
            Name = "snapshot-file",
            Covers = ["SnapshotReader", "SnapshotRecord", "SnapshotHead", "SnapshotEnd", "SnapshotPart", "SnapshotTally", "SnapshotCheck", "SnapshotTokens"],
            Valid = random => SnapshotFiles.WriteWith(random.Next(2) == 0 ? null : SnapshotFiles.Tokens, SnapshotFiles.Random(random)),
            Read = Read,
            Refuses = [typeof(SnapshotException)],
            Checksums = SnapshotFiles.Repair,
            StatedBytes = 3L * SnapshotBlock.MaxBodyBytes,
            BytesPerByte = 60,
        },
    ];

    private static Decoded Read(ReadOnlyMemory<byte> input)
    {
        var reader = new SnapshotReader(new MemoryStream(input.ToArray()));
        var end = SnapshotCheck.Run(reader);
        return new Digest().Add(end.Tally.Records).Add(end.Tally.Digest).Add(reader.Head.Partitions).Done($"{end.Partitions.Count}");
    }
}
