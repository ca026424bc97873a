using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using KvStore.Core.Conversion;
using KvStore.Core.Primitives;
using KvStore.Core.SnapshotFiles;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Manifest;
using KvStore.Core.Storage.Wal;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation;

namespace KvStore.Tests.Releases;

/// <summary>Writes files of format 0, for histories that the recorded directories do not have. The cluster has one partition on n1, n2 and n3.</summary>
internal static class Format0Files
{
    public const int Page = WalFormat.PageBytes;

    public static string DirectoryOf(int node) => $"/n{node}";

    public static ulong IncarnationOf(int node) => (ulong)(2 * node) + 1001;

    public static byte[] Identity(int node) => SmallFile.Seal(Bytes((ref WireWriter writer) =>
    {
        writer.Bytes("KVDIDENT\x01\0\0\0\x01\0\0\0"u8);
        writer.UInt64(IncarnationOf(node));
        writer.Bytes(new byte[16]);
    }));

    public static byte[] Cluster(UInt128 clusterId)
    {
        var document = SmallFile.Seal(Bytes((ref WireWriter writer) =>
        {
            writer.Bytes("KVTP\x01\0\0\0"u8);
            writer.UInt128(clusterId);
            writer.UInt64(1);
            writer.UInt32(1);
            writer.UInt16(3);
            for (byte node = 1; node <= 3; node++)
            {
                writer.Bytes(new byte[] { node, 0, 1, 1 });
                writer.UInt64(IncarnationOf(node));
                writer.Bytes(new byte[] { 2, (byte)'n', (byte)('0' + node), 0, 0 });
            }

            for (byte node = 1; node <= 3; node++) writer.Bytes(new byte[] { node, 0, node, 0, 0, 0, 0, 0, 0, 0 });
            writer.UInt64(0);
        }));
        return SmallFile.Seal([.. "KVDCLSTR\x01\0\0\0"u8, .. BitConverter.GetBytes(document.Length), .. new byte[32], .. document, .. new byte[8]]);
    }

    /// <summary>A put, or a delete if <paramref name="value"/> is null.</summary>
    public static Format0Operation Operation(string key, string? value, Format0Condition condition = Format0Condition.None, long expiresAtMs = 0) =>
        new(value is null, condition, Revision.None, expiresAtMs, Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(value ?? ""));

    /// <summary>A fast write that node <paramref name="term"/> proposed.</summary>
    public static byte[] EntryData(ulong term, long timeMs, params Format0Operation[] operations) => Bytes((ref WireWriter writer) =>
    {
        writer.Bytes(new byte[] { 1, 1, (byte)term, 0 });
        writer.UInt64((ulong)timeMs << 16);
        writer.UInt16((ushort)operations.Length);
        foreach (var operation in operations)
        {
            writer.Bytes(new byte[] { operation.IsDelete ? (byte)2 : (byte)1, (byte)operation.Condition });
            writer.UInt16((ushort)operation.Key.Length);
            writer.UInt32((uint)operation.Value.Length);
            writer.UInt64((ulong)operation.ExpiresAtMs);
            if (operation.Condition >= Format0Condition.IfVersion) writer.Bytes(new byte[26]);
            writer.Bytes(operation.Key);
            writer.Bytes(operation.Value);
        }
    });

    /// <summary>The entry's log time is its index in seconds.</summary>
    public static byte[] Entry(ulong term, ulong index, params Format0Operation[] operations) =>
        Record(WalRecordType.Entry, [term, index], EntryData(term, (long)index * 1000, operations));

    public static byte[] Truncate(ulong from) => Record(WalRecordType.Truncate, [from], []);

    public static byte[] InstalledSnapshot(ulong term, ulong index) => Record(WalRecordType.AppliedSnapshot, [index, term], []);

    /// <summary>Segment 1, with a page for each record. Each batch says that the one before it is durable.</summary>
    public static byte[] Segment(int node, params byte[][] records)
    {
        var file = new byte[(records.Length + 1) * Page];
        "KVDWALSG\x01"u8.CopyTo(file);
        foreach (var at in (int[])[56, 64, 72]) file[at] = 1;
        BinaryPrimitives.WriteInt32LittleEndian(file.AsSpan(112), file.Length);
        BinaryPrimitives.WriteInt32LittleEndian(file.AsSpan(116), Page);
        for (var lsn = 1; lsn <= records.Length; lsn++)
        {
            var batch = file.AsSpan(lsn * Page);
            "KVWB"u8.CopyTo(batch);
            foreach (var (at, number) in ((int, int)[])[(4, records[lsn - 1].Length), (16, 1), (24, 1), (32, lsn), (40, lsn - 1), (48, 1), (52, lsn)])
                BinaryPrimitives.WriteInt32LittleEndian(batch[at..], number);
            records[lsn - 1].CopyTo(batch[56..]);
            WalRecordHeader.Stamp(batch[56..], new Lsn((ulong)lsn));
        }

        SealSegment(file, node);
        return file;
    }

    /// <summary>Computes the checksums of the header page and of the batches.</summary>
    public static void SealSegment(Span<byte> file, int node)
    {
        if (file.Length < Page) return;
        BinaryPrimitives.WriteUInt64LittleEndian(file[16..], StableHash.Of(file[24..Page], (long)IncarnationOf(node)));
        for (var rest = file[Page..]; rest.Length >= Page; rest = rest[Page..])
        {
            if (BinaryPrimitives.ReadUInt32LittleEndian(rest[4..]) is var length && length > Page - 56) continue;
            BinaryPrimitives.WriteUInt64LittleEndian(rest[8..], StableHash.Of(rest[16..(56 + (int)length)], (long)IncarnationOf(node)));
        }
    }

    /// <summary>Writes the directory of a node that has no tables.</summary>
    public static void AddNode(SimDisk disk, int node, byte[] segment, AppliedState applied = default, ulong clusterId = 7)
    {
        var directory = DirectoryOf(node);
        disk.CreateDirectory($"{directory}/wal");
        disk.CreateDirectory($"{directory}/store");
        disk.SetContent($"{directory}/identity", Identity(node));
        disk.SetContent($"{directory}/cluster", Cluster(clusterId));
        disk.SetContent($"{directory}/wal/{WalFormat.SegmentName(1)}", segment);
        var edit = new VersionEdit { NextGeneration = new Generation(2) };
        edit.Partitions.Add(new PartitionRecord(default, new Generation(1), applied, LogIndex.Zero, []));
        disk.SetContent($"{directory}/store/{ManifestLog.FileName(1)}", ManifestRecord.Write(ManifestRecordKind.Edit, 0, 0, VersionEditCodec.Encode(edit), 1));
        CurrentFile.Write(disk, $"{directory}/store", 1);
    }

    /// <summary>Converts the nodes' directories, and returns the snapshot's records.</summary>
    public static List<StoredValue> Convert(SimDisk disk, List<string> warnings, params int[] nodes)
    {
        using var cluster = new Format0Cluster(disk, [.. nodes.Select(DirectoryOf)], warnings.Add);
        using var file = new MemoryStream();
        var writer = new SnapshotWriter(file, new SnapshotHead(1, cluster.ClusterId, (ushort)cluster.Partitions, 0, ""));
        writer.Complete(new SnapshotEnd(0, new Format0Conversion(cluster, writer.Append, allowPartial: false, warnings.Add).Run()));
        return RecordsOf(file.ToArray());
    }

    /// <summary>Verifies a snapshot, and returns the records that a restore would write, in key order.</summary>
    public static List<StoredValue> RecordsOf(byte[] snapshot)
    {
        var end = SnapshotCheck.Run(new SnapshotReader(new MemoryStream(snapshot)));
        var records = new List<StoredValue>();
        for (var reader = new SnapshotReader(new MemoryStream(snapshot)); reader.MoveNext();)
        {
            if (reader.Attempt != end.Partitions[reader.Partition].Attempt) continue;
            for (var part = reader.Records(); SnapshotRecord.TryTake(ref part, out var record);)
                records.Add(StoredValue.Of(record.Key, record.Value, (long)record.ExpiresAtMs));
        }

        return StoredValue.Sorted(records);
    }

    private delegate void Writing(ref WireWriter writer);

    private static byte[] Record(WalRecordType type, ulong[] numbers, byte[] data)
    {
        byte[] record = [.. new byte[WalRecordHeader.Bytes], .. numbers.SelectMany(BitConverter.GetBytes), .. data];
        WalRecordHeader.Write(record, type, default);
        return record;
    }

    private static byte[] Bytes(Writing write)
    {
        var bytes = new ArrayBufferWriter<byte>();
        var writer = new WireWriter(bytes);
        write(ref writer);
        writer.Complete();
        return bytes.WrittenSpan.ToArray();
    }
}
