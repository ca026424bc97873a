using System.Formats.Asn1;
using System.Globalization;
using System.Numerics;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Daemon.Listeners.Certificates;

/// <summary>Signs certificates with ECDSA on P-256 (FIPS 186-5, section 6.4.1). The key is derived from a secret. Equal data gets equal signatures.</summary>
/// <remarks>
/// OpenSSL 3.0 draws a random nonce, so the CA certificate would differ each time it is printed. Here the nonce is derived from the secret and the data, as
/// in RFC 6979, but with HKDF. OpenSSL still does the arithmetic on the curve. The rest does not run in constant time, so clients must not be able to cause
/// signatures at will.
/// </remarks>
internal sealed class DerivedSigner : X509SignatureGenerator
{
    private const string EcdsaWithSha256 = "1.2.840.10045.4.3.2";
    private const int ScalarBytes = 32;

    /// <summary>The order of the curve's base point.</summary>
    private static readonly BigInteger s_order =
        BigInteger.Parse("0FFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551", NumberStyles.HexNumber, CultureInfo.InvariantCulture);

    private readonly byte[] _secret;
    private readonly BigInteger _key;

    public DerivedSigner(ReadOnlySpan<byte> secret)
    {
        _secret = secret.ToArray();
        _key = Derive("kvd ca key"u8);
    }

    public override byte[] GetSignatureAlgorithmIdentifier(HashAlgorithmName hashAlgorithm)
    {
        ArgumentOutOfRangeException.ThrowIfNotEqual(hashAlgorithm, HashAlgorithmName.SHA256);
        var writer = new AsnWriter(AsnEncodingRules.DER);
        using (writer.PushSequence()) writer.WriteObjectIdentifier(EcdsaWithSha256);
        return writer.Encode();
    }

    public override byte[] SignData(byte[] data, HashAlgorithmName hashAlgorithm)
    {
        var hash = SHA256.HashData(data);
        var nonce = Derive([.. "kvd ca nonce"u8, .. hash]);
        using var point = KeyPairOf(nonce);
        var r = NumberOf(point.ExportParameters(includePrivateParameters: false).Q.X) % s_order;
        var s = BigInteger.ModPow(nonce, s_order - 2, s_order) * (NumberOf(hash) + (r * _key)) % s_order;
        var writer = new AsnWriter(AsnEncodingRules.DER);
        using (writer.PushSequence())
        {
            writer.WriteInteger(r);
            writer.WriteInteger(s);
        }

        return writer.Encode();
    }

    protected override PublicKey BuildPublicKey()
    {
        using var pair = KeyPairOf(_key);
        return new PublicKey(pair);
    }

    private static BigInteger NumberOf(ReadOnlySpan<byte> bytes) => new(bytes, isUnsigned: true, isBigEndian: true);

    private static ECDsa KeyPairOf(BigInteger scalar)
    {
        var bytes = scalar.ToByteArray(isUnsigned: true, isBigEndian: true);
        return ECDsa.Create(new ECParameters { Curve = ECCurve.NamedCurves.nistP256, D = [.. new byte[ScalarBytes - bytes.Length], .. bytes] });
    }

    /// <summary>Returns a number from 1 to the order minus 1. The extra bytes make the bias of the reduction negligible (FIPS 186-5, appendix A.2.1).</summary>
    private BigInteger Derive(ReadOnlySpan<byte> purpose)
    {
        Span<byte> bytes = stackalloc byte[2 * ScalarBytes];
        HKDF.DeriveKey(HashAlgorithmName.SHA256, _secret, bytes, salt: [], purpose);
        return (NumberOf(bytes) % (s_order - 1)) + 1;
    }
}
