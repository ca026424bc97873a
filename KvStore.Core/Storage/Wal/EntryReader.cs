using System.Buffers;
using KvStore.Core.Io;

namespace KvStore.Core.Storage.Wal;

/// <summary>Reads the data of single records. It checks that each is the right one, and its checksum.</summary>
internal static class EntryReader
{
    /// <summary>A disk gives whole sectors, or none of one.</summary>
    private const int SectorBytes = 512;

    /// <summary>Appends the data of the record at <paramref name="offset"/> and returns its size.</summary>
    /// <exception cref="CorruptionException">The record is not there. Nothing was appended.</exception>
    public static int Read(IFile file, int offset, in SoughtRecord sought, IBufferWriter<byte> destination)
    {
        // No sector is read in which only other records stand: those may be unreadable, and this one is not.
        var headEnd = offset + WalRecordHeader.Bytes + sought.PrefixBytes;
        Span<byte> probe = stackalloc byte[2 * SectorBytes];
        probe = probe[..((headEnd + SectorBytes - 1) / SectorBytes * SectorBytes - offset)];
        probe = probe[..file.Read(offset, probe)];
        var header = CheckHead(probe, file.Length - offset, sought, file.Path, offset);
        if (header.TotalBytes <= probe.Length) return Copy(probe[..header.TotalBytes], sought, destination, file.Path, offset);

        var dataBytes = header.PayloadBytes - sought.PrefixBytes;
        var data = destination.GetSpan(dataBytes)[..dataBytes];
        var dataFrom = WalRecordHeader.Bytes + sought.PrefixBytes;
        probe[dataFrom..].CopyTo(data);
        var rest = data[(probe.Length - dataFrom)..];
        if (file.Read(offset + probe.Length, rest) < rest.Length) throw new CorruptionException(file.Path, offset, "the record is cut off");
        if (!header.IsIntact(probe, rest)) throw new CorruptionException(file.Path, offset, "the record's checksum is wrong");
        destination.Advance(dataBytes);
        return dataBytes;
    }

    /// <summary>As <see cref="Read"/>, from a whole record in memory.</summary>
    public static int Copy(ReadOnlySpan<byte> record, in SoughtRecord sought, IBufferWriter<byte> destination, string path, int offset)
    {
        var header = CheckHead(record, record.Length, sought, path, offset);
        if (!header.IsIntact(record, [])) throw new CorruptionException(path, offset, "the record's checksum is wrong");
        var data = record[(WalRecordHeader.Bytes + sought.PrefixBytes)..];
        destination.Write(data);
        return data.Length;
    }

    private static WalRecordHeader CheckHead(ReadOnlySpan<byte> head, long remainingBytes, in SoughtRecord sought, string path, int offset)
    {
        if (head.Length < WalRecordHeader.Bytes + sought.PrefixBytes) throw new CorruptionException(path, offset, "the file ends within a record");
        var header = WalRecordHeader.Read(head);
        if (header.Type != sought.Type || header.Partition != sought.Partition
            || header.PayloadBytes < sought.PrefixBytes || header.PayloadBytes > remainingBytes - WalRecordHeader.Bytes
            || RecordPayload.Number(head[WalRecordHeader.Bytes..], sought.NumberAt) != sought.Number)
        {
            throw new CorruptionException(path, offset, $"no {sought} is here");
        }

        return header;
    }
}
