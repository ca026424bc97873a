using CsCheck;
using KvStore.Protocol.Snapshots;
using KvStore.Protocol.Wire;
using KvStore.Tests.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Snapshots;

/// <summary>The file of a snapshot: what is written is read, and nothing else passes.</summary>
public sealed class SnapshotFileTests
{
    private static readonly byte[] s_small = SnapshotFiles.Write(
        [SnapshotFiles.Records(
            ("a"u8.ToArray(), "one"u8.ToArray(), 1_764_000_000_000, 0), ("b"u8.ToArray(), new byte[100], 1_764_000_000_001, 1_764_000_100_000))],
        [SnapshotFiles.Records(("c"u8.ToArray(), [], 1, 0)), SnapshotFiles.Records(("d"u8.ToArray(), "two"u8.ToArray(), 1, 0))]);

    /// <summary>The format is a contract.</summary>
    [Test]
    public void The_documented_example_is_what_the_code_writes() => DocumentedFormat.Dump(s_small).ShouldBe(DocumentedFormat.Example("Example of a snapshot"));

    [Test]
    public void What_was_written_is_read() => Gen.Int.Sample(seed =>
    {
        var partitions = SnapshotFiles.Random(new Random(seed));
        var reader = new SnapshotReader(new MemoryStream(SnapshotFiles.Write(partitions)));
        var read = new Dictionary<(ushort, ushort, uint), byte[]>();
        while (reader.MoveNext()) read.Add((reader.Partition, reader.Attempt, reader.Number), reader.Records().ToArray());
        reader.Head.ShouldBe(new SnapshotHead(7, 9, (ushort)partitions.Length, 1_764_000_000_000, "0.1.0"));
        for (ushort partition = 0; partition < partitions.Length; partition++)
        {
            var end = reader.End!.Partitions[partition];
            end.Parts.ShouldBe((uint)partitions[partition].Length);
            for (var part = 0u; part < end.Parts; part++) read[(partition, end.Attempt, part)].ShouldBe(partitions[partition][part]);
        }
    }, iter: 300);

    [Test]
    public void Every_flipped_bit_is_found()
    {
        Verify(s_small).Tally.Records.ShouldBe(4UL);
        var file = s_small.ToArray();
        for (var bit = 0; bit < file.Length * 8; bit++)
        {
            file[bit / 8] ^= (byte)(1 << (bit % 8));
            Should.Throw<SnapshotException>(() => Verify(file), $"bit {bit}");
            file[bit / 8] ^= (byte)(1 << (bit % 8));
        }
    }

    [Test]
    public void A_missing_tail_and_anything_behind_the_end_are_found()
    {
        for (var length = 0; length < s_small.Length; length++)
        {
            Should.Throw<SnapshotException>(() => Verify(s_small[..length]), $"{length} bytes");
            Should.Throw<SnapshotException>(() => new SnapshotReader(new MemoryStream(s_small[..length])).SkipToEnd(), $"{length} bytes");
        }

        Should.Throw<SnapshotException>(() => Verify([.. s_small, 0])).Message.ShouldContain("something follows the end");
    }

    /// <summary>Each of these has right checksums.</summary>
    [TestCase("keys out of order")]
    [TestCase("a part twice")]
    public void What_checksums_do_not_show_is_found(string corruption)
    {
        var one = SnapshotFiles.Records(("a"u8.ToArray(), [], 1, 0));
        var two = SnapshotFiles.Records(("b"u8.ToArray(), [], 1, 0));
        Verify(SnapshotFiles.Write([one, two])).Tally.Records.ShouldBe(2UL);
        Should.Throw<SnapshotException>(() => Verify(SnapshotFiles.Write(corruption == "a part twice" ? [one, one] : [two, one])))
            .Message.ShouldContain("out of order");
    }

    /// <summary>A restore would fail at it half-way.</summary>
    [Test]
    public void A_part_of_a_partition_that_does_not_exist_is_found()
    {
        var file = new MemoryStream();
        var writer = new SnapshotWriter(file, new SnapshotHead(7, 9, Partitions: 1, 1, "0.1.0"));
        using var part = new FrameBuffer();
        SnapshotPart.Pack(part, partition: 1, attempt: 1, number: 0, SnapshotFiles.Records(("a"u8.ToArray(), [], 1, 0)));
        writer.Append(part);
        writer.Complete(new SnapshotEnd(1, [new SnapshotPartition(1, 0, 3, 50, default)]));
        Should.Throw<SnapshotException>(() => Verify(file.ToArray())).Message.ShouldContain("there is no partition 1");
    }

    [Test]
    public void The_end_is_found_without_reading_the_records()
    {
        var file = s_small.ToArray();
        var reader = new SnapshotReader(new MemoryStream(file));
        reader.SkipToEnd().Tally.ShouldBe(Verify(s_small).Tally);
        reader.Head.ClusterId.ShouldBe((UInt128)9);
    }

    [Test]
    public void A_tally_does_not_depend_on_the_spread_over_parts()
    {
        (byte[], byte[], ulong, ulong)[] records = [.. Enumerable.Range(0, 20).Select(i => (new[] { (byte)i }, new byte[i], 1UL, i % 3 == 0 ? 5UL : 0))];
        var whole = SnapshotTally.Of(SnapshotFiles.Records(records));
        (SnapshotTally.Of(SnapshotFiles.Records(records[7..])) + SnapshotTally.Of(SnapshotFiles.Records(records[..7]))).ShouldBe(whole);
        whole.Records.ShouldBe(20UL);
        whole.Expiring.ShouldBe(7UL);
        whole.Bytes.ShouldBe(20UL + (19 * 20 / 2));

        // A byte that moves from the key to the value makes another record.
        SnapshotTally.Of(SnapshotFiles.Records(("ab"u8.ToArray(), "c"u8.ToArray(), 1, 0))).Digest
            .ShouldNotBe(SnapshotTally.Of(SnapshotFiles.Records(("a"u8.ToArray(), "bc"u8.ToArray(), 1, 0))).Digest);
    }

    private static SnapshotEnd Verify(byte[] file) => SnapshotCheck.Run(new SnapshotReader(new MemoryStream(file)));
}
