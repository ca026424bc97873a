using System.Buffers.Binary;
using System.Buffers.Text;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Protocol.Links;

/// <summary>A pinned key: the SHA-256 of the public key. A client that knows it needs no certificate authority.</summary>
/// <param name="High">The first 16 bytes, big-endian.</param>
/// <param name="Low">The last 16 bytes.</param>
public readonly record struct KeyPin(UInt128 High, UInt128 Low)
{
    internal const string ServerNameEnd = ".kvd";

    private const int Bytes = 32;

    public static KeyPin Of(X509Certificate2 certificate) =>
        TryRead(SHA256.HashData(certificate.PublicKey.ExportSubjectPublicKeyInfo()), out var pin) ? pin : default;

    /// <summary>Reads a pin. Returns false if the length is wrong.</summary>
    public static bool TryRead(ReadOnlySpan<byte> bytes, out KeyPin pin)
    {
        pin = bytes.Length == Bytes ? new KeyPin(BinaryPrimitives.ReadUInt128BigEndian(bytes), BinaryPrimitives.ReadUInt128BigEndian(bytes[16..])) : default;
        return bytes.Length == Bytes;
    }

    public static bool TryParse(string text, out KeyPin pin)
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        pin = default;
        return Base64Url.IsValid(text, out var length) && length == Bytes && Base64Url.TryDecodeFromChars(text, bytes, out _) && TryRead(bytes, out pin);
    }

    /// <summary>43 letters, digits, '-' and '_'.</summary>
    public override string ToString() => Base64Url.EncodeToString(ToBytes());

    /// <summary>The TLS server name (SNI) by which a client asks for this key. A node may have two.</summary>
    public string ServerName => $"{(ulong)(High >> 64):x16}{ServerNameEnd}";

    public byte[] ToBytes()
    {
        var bytes = new byte[Bytes];
        BinaryPrimitives.WriteUInt128BigEndian(bytes, High);
        BinaryPrimitives.WriteUInt128BigEndian(bytes.AsSpan(16), Low);
        return bytes;
    }
}
