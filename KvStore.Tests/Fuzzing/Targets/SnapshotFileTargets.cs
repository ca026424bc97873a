using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Backup;
using KvStore.Protocol.Messages;
using KvStore.Tests.SnapshotFiles;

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
            Valid = random => SampleSnapshots.WriteWith(random.Next(2) == 0 ? null : SampleSnapshots.Tokens, SampleSnapshots.Random(random)),
            Read = Read,
            Refuses = [typeof(SnapshotException)],
            Checksums = SampleSnapshots.Repair,
            StatedBytes = 3L * SnapshotBlock.MaxBodyBytes,
            BytesPerByte = 60,
        },
        new DecoderTarget
        {
            Name = "snapshot-increment",
            Covers = ["RestorePoint", "ChainMerge"],
            Valid = random => SampleSnapshots.Link(2, 1, 2_000, [.. "abcde".Select(key => ($"{key}", new string('v', 40 * random.Next(3))))]),
            Read = ReadChain,
            Refuses = [typeof(SnapshotException)],
            Checksums = SampleSnapshots.Repair,
            StatedBytes = 3L * SnapshotBlock.MaxBodyBytes,
            BytesPerByte = 60,
        },
    ];

    private static Decoded ReadChain(ReadOnlyMemory<byte> input)
    {
        using var point = new RestorePoint("snapshot", new MemoryStream(SampleSnapshots.Link(1, 0, 1_000, ("a", "1"), ("z", "2"))));
        point.Add(new ChainFile("increment", 1, 2_000), () => new MemoryStream(input.ToArray()));
        var records = point.Records().Count();
        return new Digest().Add(point.Tally().Digest).Done($"{records}");
    }

    private static Decoded Read(ReadOnlyMemory<byte> input)
    {
        var reader = new SnapshotReader(new MemoryStream(input.ToArray()));
        var end = SnapshotCheck.Run(reader);
        return new Digest().Add(end.Tally.Records).Add(end.Tally.Digest).Add(reader.Head.Partitions).Done($"{end.Partitions.Count}");
    }
}
