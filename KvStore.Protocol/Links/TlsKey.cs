using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Protocol.Links;

/// <summary>
/// The key of a cluster. TLS wants it in a certificate. So one is made in memory at each start, and there is none that ends, or that somebody has
/// to renew. Others compare the <see cref="Pin"/> and nothing else.
/// </summary>
public sealed class TlsKey : IDisposable
{
    private static readonly DateTimeOffset s_begin = new(2000, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private static readonly DateTimeOffset s_end = new(9999, 12, 31, 0, 0, 0, TimeSpan.Zero);

    private readonly ECDsa _key;
    private readonly X509Certificate2 _certificate;
    private readonly SslStreamCertificateContext _context;

    static TlsKey() => UserCertificateStore.EnsureLocated();

    private TlsKey(ECDsa key)
    {
        _key = key;
        _certificate = new CertificateRequest("CN=kvd", key, HashAlgorithmName.SHA256).CreateSelfSigned(s_begin, s_end);
        _context = SslStreamCertificateContext.Create(_certificate, additionalCertificates: null, offline: true);
        Pin = KeyPin.Of(_certificate);
    }

    public KeyPin Pin { get; }

    public static TlsKey Draw() => new(ECDsa.Create(ECCurve.NamedCurves.nistP256));

    /// <param name="secret">From <see cref="Secret"/>.</param>
    public static TlsKey Of(ReadOnlySpan<byte> secret) => new(ECDsa.Create(new ECParameters { Curve = ECCurve.NamedCurves.nistP256, D = secret.ToArray() }));

    /// <summary>The 32 bytes that must stay where they are.</summary>
    public byte[] Secret() => _key.ExportParameters(includePrivateParameters: true).D!;

    /// <summary>For the side that is called.</summary>
    public SslServerAuthenticationOptions ForAnswers() => new()
    {
        ServerCertificateContext = _context,
        EnabledSslProtocols = SslProtocols.Tls13,
        AllowRenegotiation = false,
        AllowTlsResume = false,
    };

    /// <summary>For the side that calls.</summary>
    /// <param name="credentials">Name the keys that the other side may show.</param>
    public static SslClientAuthenticationOptions ForCalls(Credentials credentials) => new()
    {
        TargetHost = credentials.Cluster.ServerName,
        EnabledSslProtocols = SslProtocols.Tls13,
        RemoteCertificateValidationCallback = (_, certificate, _, _) => certificate is X509Certificate2 shown && credentials.For(KeyPin.Of(shown)) is not null,
        CertificateChainPolicy = Nobody(),
        AllowRenegotiation = false,
        AllowTlsResume = false,
    };

    public void Dispose()
    {
        _certificate.Dispose();
        _key.Dispose();
    }

    /// <summary>Before it asks us, the runtime looks for authorities that vouch for the certificate. It finds none here, and must not look elsewhere.</summary>
    private static X509ChainPolicy Nobody() => new()
    {
        TrustMode = X509ChainTrustMode.CustomRootTrust,
        RevocationMode = X509RevocationMode.NoCheck,
        DisableCertificateDownloads = true,
    };
}
