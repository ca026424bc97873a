using System.Buffers;
using System.Buffers.Binary;
using System.Security.Cryptography;
using KvStore.Protocol.Checksums;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Fallback;

/// <summary>Names one content of a fallback file, and says whether a program has worked with it.</summary>
internal readonly record struct CopyMark(UInt128 Hash, bool IsProven)
{
    public static UInt128 HashOf(ReadOnlySpan<byte> bytes) =>
        BinaryPrimitives.ReadUInt128LittleEndian(SHA256.HashData(bytes));
}

/// <summary>Says that a cluster has accepted a secret. The default says that none has.</summary>
internal readonly record struct Acceptance(UInt128 ClusterId, UInt128 Salt, UInt128 Hash)
{
    private const int SaltBytes = 16;

    public static Acceptance Of(UInt128 clusterId, ReadOnlySpan<byte> secret)
    {
        var salt = BinaryPrimitives.ReadUInt128LittleEndian(RandomNumberGenerator.GetBytes(SaltBytes));
        return new Acceptance(clusterId, salt, HashOf(salt, secret));
    }

    public bool Is(UInt128 clusterId, ReadOnlySpan<byte> secret) =>
        ClusterId == clusterId && Hash == HashOf(Salt, secret);

    private static UInt128 HashOf(UInt128 salt, ReadOnlySpan<byte> secret)
    {
        byte[] salted = [.. new byte[SaltBytes], .. secret];
        BinaryPrimitives.WriteUInt128LittleEndian(salted, salt);
        return CopyMark.HashOf(salted);
    }
}

/// <summary>
/// The content of FILE.state, whose format is in docs/reference/storage-format.md. It is written before FILE, and marks
/// both the next content and the previous one, so that a crash between the two writes loses no mark.
/// </summary>
internal sealed record FallbackState(CopyMark Next, CopyMark Previous, Acceptance Accepted)
{
    private const byte Version = 1;
    private const int Bytes = 96;

    public static ReadOnlySpan<byte> Magic => "kvd-state"u8;

    /// <returns>Null if the bytes are damaged, or have another version.</returns>
    public static FallbackState? Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length != Bytes) return null;
        var reader = new WireReader(bytes[(Magic.Length + sizeof(byte))..]);
        var state = new FallbackState(
            new CopyMark(reader.ReadUInt128(), reader.ReadUInt8() == 1),
            new CopyMark(reader.ReadUInt128(), reader.ReadUInt8() == 1),
            new Acceptance(reader.ReadUInt128(), reader.ReadUInt128(), reader.ReadUInt128()));

        // This checks the magic, the version and the checksum.
        return bytes.SequenceEqual(state.Encode()) ? state : null;
    }

    public byte[] Encode()
    {
        var content = new ArrayBufferWriter<byte>();
        var writer = new WireWriter(content);
        writer.Bytes(Magic);
        writer.UInt8(Version);
        foreach (var mark in (CopyMark[])[Next, Previous])
        {
            writer.UInt128(mark.Hash);
            writer.Bool(mark.IsProven);
        }

        writer.UInt128(Accepted.ClusterId);
        writer.UInt128(Accepted.Salt);
        writer.UInt128(Accepted.Hash);
        writer.Complete();
        byte[] bytes = [.. content.WrittenSpan, .. new byte[sizeof(uint)]];
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(content.WrittenCount), Crc32C.Of(content.WrittenSpan));
        return bytes;
    }

    /// <returns>Null if this state is about another content.</returns>
    public CopyMark? MarkOf(UInt128 hash) => hash == Next.Hash ? Next : hash == Previous.Hash ? Previous : null;
}
