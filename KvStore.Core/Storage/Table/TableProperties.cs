using System.Buffers;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Table;

/// <summary>What a table has of one generation of one partition.</summary>
/// <param name="Bytes">Keys, headers and values before compression.</param>
internal readonly record struct TableSection(PartitionId Partition, Generation Generation, long Records, long Bytes)
{
    public long Tombstones { get; init; }

    /// <summary>How many records expire.</summary>
    public long Expiring { get; init; }

    /// <summary>The last entry that wrote a tombstone or a record that expires.</summary>
    public LogIndex NewestPerishable { get; init; }

    /// <summary>When the last record expires, in ms since the Unix epoch.</summary>
    public long LatestExpiryMs { get; init; }

    /// <summary>The last entry that wrote a user record. Tables of releases up to 0.2 count as newer than any entry.</summary>
    public LogIndex NewestIndex { get; init; }

    /// <summary>The same with one more record.</summary>
    public TableSection With(LogIndex index, in RecordInfo info, int bytes)
    {
        var longer = this with { Records = Records + 1, Bytes = Bytes + bytes };
        return !info.IsPerishable ? longer : longer with
        {
            Tombstones = Tombstones + (info.IsTombstone ? 1 : 0),
            Expiring = Expiring + (info.IsTombstone ? 0 : 1),
            NewestPerishable = LogIndex.Max(NewestPerishable, index),
            LatestExpiryMs = Math.Max(LatestExpiryMs, info.ExpiresAtMs),
        };
    }

    /// <summary>How many records are certainly gone (<see cref="RecordInfo.IsGone"/>).</summary>
    public long CountGone(LogIndex gcHorizon, long nowMs) => gcHorizon < NewestPerishable ? 0 : Tombstones + (nowMs < LatestExpiryMs ? 0 : Expiring);
}

/// <summary>
/// Facts about a table, for planning and inspection; stored as varints: records, tombstones, key bytes, value bytes, data blocks,
/// number of sections, then of each section partition, generation, records, bytes. Then of each section again tombstones, records that expire, the last
/// entry that wrote one of these, the latest expiry. Then of each section the newest index.
/// </summary>
internal sealed record TableProperties(
    long Records, long Tombstones, long KeyBytes, long ValueBytes, long DataBlocks, IReadOnlyList<TableSection> Sections)
{
    private const int MaxSections = 1 << 20;

    public byte[] Encode()
    {
        var bytes = new ArrayBufferWriter<byte>();
        foreach (var number in new[] { Records, Tombstones, KeyBytes, ValueBytes, DataBlocks, Sections.Count }) Append(bytes, number);
        foreach (var section in Sections)
        {
            Append(bytes, section.Partition.Value);
            Append(bytes, section.Generation.Value);
            Append(bytes, section.Records);
            Append(bytes, section.Bytes);
        }

        foreach (var section in Sections)
        {
            Append(bytes, section.Tombstones);
            Append(bytes, section.Expiring);
            Append(bytes, (long)section.NewestPerishable.Value);
            Append(bytes, section.LatestExpiryMs);
        }

        foreach (var section in Sections) Append(bytes, (long)section.NewestIndex.Value);
        return bytes.WrittenSpan.ToArray();
    }

    /// <exception cref="FormatException">These are not properties.</exception>
    public static TableProperties Decode(ReadOnlySpan<byte> bytes)
    {
        var at = 0;
        var records = Take(bytes, ref at);
        var tombstones = Take(bytes, ref at);
        var keyBytes = Take(bytes, ref at);
        var valueBytes = Take(bytes, ref at);
        var blocks = Take(bytes, ref at);
        var count = Take(bytes, ref at);
        if (count > MaxSections) throw new FormatException("too many sections");
        var sections = new List<TableSection>();
        for (var i = 0; i < count; i++)
        {
            var partition = new PartitionId(checked((ushort)Take(bytes, ref at)));
            var generation = new Generation(checked((uint)Take(bytes, ref at)));
            sections.Add(new TableSection(partition, generation, Take(bytes, ref at), Take(bytes, ref at)));
        }

        for (var i = 0; i < count; i++)
        {
            sections[i] = sections[i] with
            {
                Tombstones = Take(bytes, ref at),
                Expiring = Take(bytes, ref at),
                NewestPerishable = new LogIndex((ulong)Take(bytes, ref at)),
                LatestExpiryMs = Take(bytes, ref at),
            };
        }

        var hasIndexes = at < bytes.Length;
        for (var i = 0; i < count; i++)
            sections[i] = sections[i] with { NewestIndex = new LogIndex((ulong)(hasIndexes ? Take(bytes, ref at) : long.MaxValue)) };
        return new TableProperties(records, tombstones, keyBytes, valueBytes, blocks, sections);
    }

    private static void Append(ArrayBufferWriter<byte> bytes, long number) =>
        bytes.Advance(Varint.Write(bytes.GetSpan(Varint.MaxBytes), (ulong)number));

    private static long Take(ReadOnlySpan<byte> bytes, ref int at) =>
        Varint.TryRead(bytes, ref at, out var value) && value <= long.MaxValue ? (long)value : throw new FormatException("the properties are broken");
}
