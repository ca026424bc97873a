using System.Buffers;
using System.IO.Hashing;
using System.Text;
using KvStore.Core.SnapshotFiles;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Tests.SnapshotFiles;

/// <summary>Snapshot files for tests, made by the real writer.</summary>
internal static class SampleSnapshots
{
    public static SnapshotTokens Tokens { get; } =
        new(
            new KeyPin(1, 2),
            [new("shop", AccessRole.Write) { Hash = AccessToken.HashOf([1]), Prefixes = ["shop/"u8.ToArray()] }]);

    /// <summary>Records as they stand in a file.</summary>
    public static byte[] Records(params (byte[] Key, byte[] Value, ulong WrittenAtMs, ulong ExpiresAtMs)[] records)
    {
        var output = new ArrayBufferWriter<byte>();
        var writer = new WireWriter(output);
        foreach (var (key, value, writtenAtMs, expiresAtMs) in records)
            new SnapshotRecord { Key = key, Value = value, WrittenAtMs = writtenAtMs, ExpiresAtMs = expiresAtMs }
                .Write(ref writer);
        writer.Complete();
        return output.WrittenSpan.ToArray();
    }

    /// <summary>A file with these parts. Every other partition was interrupted once, after its first part.</summary>
    public static byte[] Write(params byte[][][] partitions) => WriteWith(tokens: null, partitions);

    /// <summary>The same from a cluster that may be secured.</summary>
    public static byte[] WriteWith(SnapshotTokens? tokens, byte[][][] partitions)
    {
        var output = new MemoryStream();
        var writer = new SnapshotWriter(
            output, new SnapshotHead(7, 9, (ushort)partitions.Length, 1_764_000_000_000, "0.1.0"));
        var end = new List<SnapshotPartition>();
        using var block = new FrameBuffer();
        for (ushort partition = 0; partition < partitions.Length; partition++)
        {
            var parts = partitions[partition];
            var attempt = (ushort)(1 + (partition % 2));
            if (attempt == 2 && parts.Length > 0) Append(partition, 1, 0, parts[0]);
            for (var i = 0u; i < parts.Length; i++) Append(partition, attempt, i, parts[i]);
            var tally = parts.Aggregate(default(SnapshotTally), (sum, part) => sum + SnapshotTally.Of(part));
            end.Add(new SnapshotPartition(attempt, (uint)parts.Length, 3, 50, tally));
        }

        if (tokens is not null) writer.AppendTokens(tokens);
        writer.Complete(new SnapshotEnd(1_764_000_001_000, end));
        return output.ToArray();

        void Append(ushort partition, ushort attempt, uint number, byte[] records)
        {
            SnapshotPart.Pack(block, partition, attempt, number, records);
            writer.Append(block);
        }
    }

    /// <summary>A file of a chain, with one partition. An empty value stands for a deletion.</summary>
    /// <param name="previous">The id of the previous file, or 0 for a snapshot.</param>
    public static byte[] Link(uint id, uint previous, long timeMs, params (string Key, string Value)[] changes)
    {
        using FrameBuffer records = new(), block = new();
        var encoder = new WireWriter(records);
        foreach (var (key, value) in changes.Select(
            change => (Encoding.UTF8.GetBytes(change.Key), Encoding.UTF8.GetBytes(change.Value))))
            new SnapshotRecord { Key = key, Value = value, WrittenAtMs = 1, ExpiresAtMs = 0, IsDeletion = value is [] }
                .Write(ref encoder);
        encoder.Complete();
        var output = new MemoryStream();
        var writer = new SnapshotWriter(output, new SnapshotHead(id, 9, 1, (ulong)timeMs, "0.3.0"));
        if (previous != 0) writer.Follow(previous);
        SnapshotPart.Pack(block, 0, 1, 0, records.Written);
        writer.Append(block);
        var partition = new SnapshotPartition(1, 1, 3, id, SnapshotTally.Of(records.Written))
        {
            IsIncremental = previous != 0,
        };
        writer.Complete(new SnapshotEnd((ulong)timeMs + 5, [partition]) { AsOfMs = (ulong)timeMs });
        return output.ToArray();
    }

    /// <summary>Random content: up to four partitions with up to three parts, in key order.</summary>
    public static byte[][][] Random(Random random) => [.. Enumerable.Range(0, random.Next(5)).Select(_ =>
    {
        var next = 0;
        IEnumerable<int> Positions() => Enumerable.Range(0, random.Next(1, 5));
        return Enumerable.Range(0, random.Next(4)).Select(_ => Records([.. Positions().Select(_ =>
        {
            byte[] key = [(byte)(next >> 8), (byte)next++, .. new byte[random.Next(5)]];
            var value = new byte[random.Next(3) == 0 ? random.Next(500) : random.Next(10)];
            if (random.Next(2) == 0) random.NextBytes(value);
            return (key, value, (ulong)random.NextInt64(),
                random.Next(3) == 0 ? (ulong)random.NextInt64(1, long.MaxValue) : 0);
        })])).ToArray();
    })];

    /// <summary>Makes the checksums of a changed file right again, as far as its structure can be followed.</summary>
    public static void Repair(Span<byte> file)
    {
        var checksum = 0UL;
        for (var rest = file[Math.Min(file.Length, 8)..]; rest.Length >= SnapshotBlock.HeadBytes;)
        {
            var length = (int)Math.Min(BitConverter.ToUInt32(rest[8..]), (uint)(rest.Length - SnapshotBlock.HeadBytes));
            var block = rest[..(SnapshotBlock.HeadBytes + length)];
            checksum = XxHash3.HashToUInt64(block[8..], (long)checksum);
            BitConverter.TryWriteBytes(block, checksum);
            rest = rest[block.Length..];
        }
    }
}
