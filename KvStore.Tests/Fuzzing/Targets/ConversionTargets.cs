using KvStore.Core.Conversion;
using KvStore.Core.Storage;
using KvStore.Protocol.Wire;
using KvStore.Tests.Releases;
using KvStore.Tests.Simulation;

namespace KvStore.Tests.Fuzzing.Targets;

/// <summary>The files of data format 0.</summary>
internal static class ConversionTargets
{
    private const int DocumentOffset = 48;

    public static IEnumerable<IDecoderTarget> All =>
    [
        new DecoderTarget
        {
            Name = "format0-identity",
            Covers = [nameof(Format0)],
            Valid = random => Format0Files.Identity(random.Next(100)),
            Read = bytes => Format0.TryDecodeIdentity(bytes.Span) is { } incarnation
                ? new Digest().Add(incarnation).Done()
                : Decoded.Refused,
            Checksums = Seal,
        },
        new DecoderTarget
        {
            Name = "format0-cluster",
            Covers = [nameof(Format0Topology)],
            Valid = random => Format0Files.Cluster((ulong)random.NextInt64()),
            Read = bytes => Format0Topology.TryDecode(bytes.Span) is { } topology
                ? new Digest().Add((ulong)topology.ClusterId).Done($"{topology.Replicas.Count}") : Decoded.Refused,
            Checksums = file =>
            {
                if (file.Length >= DocumentOffset + 8) Seal(file[DocumentOffset..^8]);
                Seal(file);
            },
        },
        new DecoderTarget
        {
            Name = "format0-entry",
            Covers = [nameof(Format0Entry)],
            Valid = random => Format0Files.EntryData(1, random.Next(), RandomOperations(random)),
            Read = bytes => Format0Entry.Decode(bytes.Span).Operations
                .Aggregate(new Digest(), (digest, operation) => digest.Add(operation.Key).Add(operation.Value))
                .Done(),
            Refuses = [typeof(WireException)],
        },
        new DecoderTarget
        {
            Name = "format0-wal",
            Covers = [nameof(Format0Wal), nameof(Format0Node), nameof(Format0Log)],
            Valid = RandomSegment,
            Read = Convert,
            Checksums = file => Format0Files.SealSegment(file, node: 1),
            Refuses = [typeof(IncompleteDataException)],

            // The simulated disk, and the buffers of the snapshot.
            StatedBytes = 4 << 20,
            BytesPerByte = 128,
        },
    ];

    private static void Seal(Span<byte> bytes)
    {
        if (bytes.Length >= 8) SmallFile.Seal(bytes.ToArray()).CopyTo(bytes);
    }

    private static Format0Operation[] RandomOperations(Random random) =>
    [
        .. Enumerable.Range(0, random.Next(1, 4)).Select(_ => Format0Files.Operation(
            $"k{random.Next(4)}", random.Next(4) == 0 ? null : $"v{random.Next()}",
            (Format0Condition)Math.Max(0, random.Next(-4, 4)), random.Next(2) * random.Next(9000))),
    ];

    private static byte[] RandomSegment(Random random) => Format0Files.Segment(1,
    [
        .. Enumerable.Range(1, random.Next(1, 4)).Select(index => random.Next(8) switch
        {
            0 => Format0Files.Truncate((ulong)index),
            1 => Format0Files.InstalledSnapshot(1, (ulong)index),
            _ => Format0Files.Entry(1, (ulong)index, RandomOperations(random)),
        }),
    ]);

    /// <summary>The input is the log of one of two nodes.</summary>
    private static Decoded Convert(ReadOnlyMemory<byte> segment)
    {
        var disk = new SimDisk(1);
        Format0Files.AddNode(disk, 1, segment.ToArray());
        Format0Files.AddNode(disk, 2, Format0Files.Segment(2));
        var records = Format0Files.Convert(disk, [], 1, 2);
        return records.Aggregate(new Digest(), (digest, record) => digest.Add($"{record}")).Done($"{records.Count}");
    }
}
