using CsCheck;
using KvStore.Core.SnapshotFiles;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.SnapshotFiles;

/// <summary>The file of a snapshot: what is written is read, and nothing else passes.</summary>
internal sealed class SnapshotFileTests
{
    private static readonly byte[] s_small = SampleSnapshots.Write(
        [SampleSnapshots.Records(
            ("a"u8.ToArray(), "one"u8.ToArray(), 1_764_000_000_000, 0), ("b"u8.ToArray(), new byte[100], 1_764_000_000_001, 1_764_000_100_000))],
        [SampleSnapshots.Records(("c"u8.ToArray(), [], 1, 0)), SampleSnapshots.Records(("d"u8.ToArray(), "two"u8.ToArray(), 1, 0))]);

    /// <summary>The format is a contract.</summary>
    [Test]
    public void The_documented_example_is_what_the_code_writes() => DocumentedFormat.Dump(s_small).ShouldBe(DocumentedFormat.Example("Example of a snapshot"));

    [Test]
    public void What_was_written_is_read() => Gen.Int.Sample(seed =>
    {
        var partitions = SampleSnapshots.Random(new Random(seed));
        var reader = new SnapshotReader(new MemoryStream(SampleSnapshots.Write(partitions)));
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
        var one = SampleSnapshots.Records(("a"u8.ToArray(), [], 1, 0));
        var two = SampleSnapshots.Records(("b"u8.ToArray(), [], 1, 0));
        Verify(SampleSnapshots.Write([one, two])).Tally.Records.ShouldBe(2UL);
        Should.Throw<SnapshotException>(() => Verify(SampleSnapshots.Write(corruption == "a part twice" ? [one, one] : [two, one])))
            .Message.ShouldContain("out of order");
    }

    /// <summary>A restore would fail at it half-way.</summary>
    [Test]
    public void A_part_of_a_partition_that_does_not_exist_is_found()
    {
        var file = FileOf(partition: 1, SampleSnapshots.Records(("a"u8.ToArray(), [], 1, 0)), [new(1, 0, 3, 50, default)]);
        Should.Throw<SnapshotException>(() => Verify(file)).Message.ShouldContain("there is no partition 1");
    }

    [TestCase("another value", "do not match their number and digest")]
    [TestCase("a lost part", "do not match their number and digest")]
    [TestCase("another attempt", "do not match their number and digest")]
    [TestCase("a further partition", "1 partitions according to the head, and 2 according to the end")]
    [TestCase("an increment", "has changes where all records are expected")]
    public void An_end_that_contradicts_the_records_is_found(string contradiction, string message)
    {
        var records = SampleSnapshots.Records(("a"u8.ToArray(), [1], 1, 0));
        var other = SnapshotTally.Of(SampleSnapshots.Records(("a"u8.ToArray(), [2], 1, 0)));
        var right = new SnapshotPartition(Attempt: 1, Parts: 1, 3, 50, SnapshotTally.Of(records));
        SnapshotPartition[] wrong = contradiction switch
        {
            "another value" => [right with { Tally = other }],
            "a lost part" => [right with { Parts = 2 }],
            "another attempt" => [right with { Attempt = 2 }],
            "a further partition" => [right, right],
            _ => [right with { IsIncremental = true }],
        };

        Verify(FileOf(0, records, [right])).Tally.Records.ShouldBe(1UL);
        Should.Throw<SnapshotException>(() => Verify(FileOf(0, records, wrong))).Message.ShouldContain(message);
    }

    /// <summary>A record has flags, the lengths of key and value, a time, and then an extension, its key and value.</summary>
    [TestCase("10 0100 01000000 0100000000000000 0400 80010007 61 62", null, Description = "an optional field")]
    [TestCase("10 0100 01000000 0100000000000000 0400 7f010007 61 62", "the field 127, which only a newer release")]
    [TestCase("20 0100 01000000 0100000000000000 61 62", "flags 0x20, which only a newer release")]
    [TestCase("00 0000 01000000 0100000000000000 62", "a key of 0 bytes")]
    [TestCase("00 0100 01000001 0100000000000000 61", "a value of 16777217")]
    [TestCase("00 0100 02000000 0100000000000000 61 62", "the records end within one")]
    public void A_record_is_read_whole_or_refused(string hex, string? message)
    {
        var bytes = Convert.FromHexString(hex.Replace(" ", ""));
        if (message is null) SnapshotTally.Of(bytes).Bytes.ShouldBe(2UL);
        else Should.Throw<SnapshotException>(() => SnapshotTally.Of(bytes)).Message.ShouldContain(message);
    }

    [TestCase((byte)(SnapshotBlockKind.FirstOptional - 1), "which this release does not know")]
    [TestCase((byte)SnapshotBlockKind.End, "the snapshot is corrupt")]
    [TestCase(byte.MaxValue, null)]
    public void Only_an_optional_block_may_be_unreadable(byte kind, string? message)
    {
        var afterHead = 8 + SnapshotBlock.HeadBytes + BitConverter.ToInt32(s_small, 16);
        byte[] file = [.. s_small[..afterHead], .. new byte[8], 1, 0, 0, 0, kind, 0, .. s_small[afterHead..]];
        SampleSnapshots.Repair(file);

        if (message is null) Verify(file).Tally.Records.ShouldBe(4UL);
        else Should.Throw<SnapshotException>(() => Verify(file)).Message.ShouldContain(message);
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
        var whole = SnapshotTally.Of(SampleSnapshots.Records(records));
        (SnapshotTally.Of(SampleSnapshots.Records(records[7..])) + SnapshotTally.Of(SampleSnapshots.Records(records[..7]))).ShouldBe(whole);
        whole.Records.ShouldBe(20UL);
        whole.Expiring.ShouldBe(7UL);
        whole.Bytes.ShouldBe(20UL + (19 * 20 / 2));

        // A byte that moves from the key to the value makes another record.
        SnapshotTally.Of(SampleSnapshots.Records(("ab"u8.ToArray(), "c"u8.ToArray(), 1, 0))).Digest
            .ShouldNotBe(SnapshotTally.Of(SampleSnapshots.Records(("a"u8.ToArray(), "bc"u8.ToArray(), 1, 0))).Digest);
    }

    /// <summary>A file with one part, whose head states one partition.</summary>
    private static byte[] FileOf(ushort partition, byte[] records, SnapshotPartition[] end)
    {
        var file = new MemoryStream();
        var writer = new SnapshotWriter(file, new SnapshotHead(7, 9, Partitions: 1, 1, "0.1.0"));
        using var part = new FrameBuffer();
        SnapshotPart.Pack(part, partition, attempt: 1, number: 0, records);
        writer.Append(part);
        writer.Complete(new SnapshotEnd(1, end));
        return file.ToArray();
    }

    private static SnapshotEnd Verify(byte[] file) => SnapshotCheck.Run(new SnapshotReader(new MemoryStream(file)));
}
