using System.Formats.Asn1;
using System.Net;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Requests;
using KvStore.Daemon.Config;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners.Certificates;

/// <summary>
/// The CA of a cluster. Its key and subject are a function of one of the cluster's secrets, so every member has the same CA, and stores nothing. Only the
/// signature and the serial number of its certificate are random. Operators keep that certificate in files:
/// a release that changes the key or the subject locks their clients out.
/// </summary>
internal sealed class CertificateAuthority : IDisposable
{
    private const string ServerAuthentication = "1.3.6.1.5.5.7.3.1";
    private const int SerialBytes = 16;

    private static readonly DateTimeOffset s_begin = new(2000, 1, 1, 0, 0, 0, TimeSpan.Zero);

    /// <summary>This date means that a certificate does not expire (RFC 5280, section 4.1.2.5).</summary>
    private static readonly DateTimeOffset s_end = new(9999, 12, 31, 23, 59, 59, TimeSpan.Zero);

    /// <summary>Any token may ask for the certificates, and making them takes milliseconds.</summary>
    private static readonly ConditionalWeakTable<ClusterFile, string> s_pem = [];

    private readonly ECDsa _key;
    private readonly X509SignatureGenerator _signer;
    private readonly X509Certificate2 _certificate;

    public CertificateAuthority(ReadOnlySpan<byte> secret)
    {
        var scalar = new byte[32];
        HKDF.DeriveKey(HashAlgorithmName.SHA256, secret, scalar, salt: [], "kvd ca key"u8);

        // A key must be below the order of the curve, which is above 2^255.
        scalar[0] &= 0x7f;
        _key = ECDsa.Create(new ECParameters { Curve = ECCurve.NamedCurves.nistP256, D = scalar });
        _signer = X509SignatureGenerator.CreateForECDsa(_key);
        var keyId = new X509SubjectKeyIdentifierExtension(_signer.PublicKey, critical: false);

        // Some clients find an issuer by its name alone, and they trust two CAs during a key rotation.
        var name = new X500DistinguishedName($"CN=kvd CA {keyId.SubjectKeyIdentifier![..16]}");
        var request = new CertificateRequest(name, _signer.PublicKey, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority(pathLengthConstraint: 0));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign, critical: true));
        request.CertificateExtensions.Add(keyId);

        // NSS refuses a second certificate that has the issuer and serial number of a different one.
        _certificate = request.Create(name, _signer, s_begin, s_end, RandomNumberGenerator.GetBytes(SerialBytes));
    }

    /// <summary>The certificates of the cluster's CAs. During a key rotation there are two, and the old one comes first.</summary>
    public static string PemOf(ClusterFile cluster) => s_pem.GetValue(cluster, static file => string.Concat(file.Secrets.Select(secret =>
    {
        using var authority = new CertificateAuthority(secret.Span);
        return authority._certificate.ExportCertificatePem() + "\n";
    })));

    /// <summary>Answers a <see cref="FrameType.CaCertificates"/> request.</summary>
    public static void Reply(in RequestFrame request, ClusterFile cluster)
    {
        if (request.Body.IsEmpty) request.Context.Reply(FrameType.CaCertificatesReply, output => Encoding.ASCII.GetBytes(PemOf(cluster), output));
        else request.Context.Reply(ErrorReply.Refusal(KvError.InvalidRequest, "a CaCertificates request must have an empty body", isWrite: false));
    }

    /// <summary>Returns a server certificate with a new private key.</summary>
    /// <param name="names">Host names and IP addresses.</param>
    public X509Certificate2 Issue(string nodeName, IEnumerable<string> names)
    {
        var subject = new X500DistinguishedNameBuilder();
        subject.AddCommonName(nodeName);
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest(subject.Build(), key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForEndEntity(critical: true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, critical: true));
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid(ServerAuthentication)], critical: false));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, critical: false));
        request.CertificateExtensions.Add(
            X509AuthorityKeyIdentifierExtension.CreateFromCertificate(_certificate, includeKeyIdentifier: true, includeIssuerAndSerial: false));
        request.CertificateExtensions.Add(AlternativeNames(names));
        using var issued = request.Create(_certificate.SubjectName, _signer, s_begin, s_end, RandomNumberGenerator.GetBytes(SerialBytes));
        return issued.CopyWithPrivateKey(key);
    }

    public void Dispose()
    {
        _certificate.Dispose();
        _key.Dispose();
    }

    /// <summary>The runtime's builder refuses some valid node names, such as "a-". One such member would leave all nodes without a certificate.</summary>
    private static X509SubjectAlternativeNameExtension AlternativeNames(IEnumerable<string> names)
    {
        // These are the tags of GeneralName (RFC 5280, section 4.2.1.6).
        var (dnsName, ipAddress) = (new Asn1Tag(TagClass.ContextSpecific, 2), new Asn1Tag(TagClass.ContextSpecific, 7));
        var writer = new AsnWriter(AsnEncodingRules.DER);
        using (writer.PushSequence())
        {
            foreach (var name in names)
            {
                if (ConfigValues.IsAddress(name)) writer.WriteOctetString(IPAddress.Parse(name).GetAddressBytes(), ipAddress);
                else writer.WriteCharacterString(UniversalTagNumber.IA5String, name, dnsName);
            }
        }

        return new X509SubjectAlternativeNameExtension(writer.Encode());
    }
}
