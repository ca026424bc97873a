using System.Buffers;
using System.Buffers.Binary;
using System.Security.Cryptography;
using KvStore.Protocol.Checksums;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Fallback;

/// <summary>The content of a fallback file. docs/reference/storage-format.md has the format.</summary>
/// <param name="Origin">See <see cref="OriginOf"/>.</param>
/// <param name="Records">The keys and stored values of each prefix.</param>
internal sealed record FallbackCopy(UInt128 Origin, DateTimeOffset SavedAt, ScanRecord[][] Records)
{
    public const int MaxBytes = 8 << 20;

    private const byte Version = 1;

    public static ReadOnlySpan<byte> Magic => "kvd-fallback"u8;

    /// <summary>
    /// Identifies the prefixes and the cluster: by its pin, or by its endpoints if it has none. The token is no part of
    /// it, so a copy outlasts a token rotation.
    /// </summary>
    public static UInt128 OriginOf(KvClientOptions cluster, IReadOnlyList<byte[]> prefixes)
    {
        var bytes = new ArrayBufferWriter<byte>();
        var writer = new WireWriter(bytes);
        var endpoints = cluster.Endpoints.Order(StringComparer.Ordinal);
        writer.String(cluster.Credentials?.Cluster.ToString() ?? string.Join(',', endpoints));
        foreach (var prefix in prefixes) writer.Bytes32(prefix);
        writer.Complete();
        return BinaryPrimitives.ReadUInt128LittleEndian(SHA256.HashData(bytes.WrittenSpan));
    }

    /// <returns>Null if the bytes are damaged, or have another version.</returns>
    public static FallbackCopy? Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length > MaxBytes || !bytes.StartsWith(Magic)) return null;
        var content = bytes[..^sizeof(uint)];
        if (Crc32C.Of(content) != BinaryPrimitives.ReadUInt32LittleEndian(bytes[content.Length..])) return null;
        try
        {
            var reader = new WireReader(content);
            _ = reader.ReadBytes(Magic.Length);
            if (reader.ReadUInt8() != Version) return null;
            var origin = reader.ReadUInt128();
            var savedMs = reader.ReadUInt64();
            if (savedMs > (ulong)DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()) return null;
            var records = new List<ScanRecord[]>();
            while (reader.Remaining > 0) records.Add(ReadRecords(ref reader));
            return new FallbackCopy(origin, DateTimeOffset.FromUnixTimeMilliseconds((long)savedMs), [.. records]);
        }
        catch (WireException)
        {
            return null;
        }
    }

    /// <returns>Null if it would exceed <see cref="MaxBytes"/>.</returns>
    public byte[]? Encode()
    {
        var bytes = new ArrayBufferWriter<byte>();
        var writer = new WireWriter(bytes);
        writer.Bytes(Magic);
        writer.UInt8(Version);
        writer.UInt128(Origin);
        writer.UInt64((ulong)SavedAt.ToUnixTimeMilliseconds());
        foreach (var records in Records)
        {
            writer.UInt32((uint)records.Length);
            foreach (var record in records)
            {
                if (bytes.WrittenCount > MaxBytes) return null;
                writer.Bytes16(record.Key.Span);
                writer.Bytes32(record.Value.Span);
            }
        }

        writer.Complete();
        var checksum = Crc32C.Of(bytes.WrittenSpan);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.GetSpan(sizeof(uint)), checksum);
        bytes.Advance(sizeof(uint));
        return bytes.WrittenCount > MaxBytes ? null : bytes.WrittenSpan.ToArray();
    }

    /// <summary>Whether the records of a replica show that it was current after the save. If not, they may be older than the copy.</summary>
    public bool IsOlderThan(IEnumerable<ScanRecord> records) => records.Any(record => record.Revision.WallMs > SavedAt.ToUnixTimeMilliseconds());

    /// <summary>Names the copy and its age, for a status. A host that has just booted may have an early clock.</summary>
    public string Describe(DateTimeOffset now) =>
        $"the fallback copy of {SavedAt:u} ({(now > SavedAt ? $"{SpokenDuration.Of(now - SavedAt)} old" : "age unknown")})";

    private static ScanRecord[] ReadRecords(ref WireReader reader)
    {
        var records = new List<ScanRecord>();
        for (var left = reader.ReadUInt32(); left > 0; left--)
            records.Add(new ScanRecord(reader.ReadBytes16().ToArray(), reader.ReadBytes32().ToArray(), default, null));
        return [.. records];
    }
}
