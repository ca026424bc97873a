using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Protocol.Links;

/// <summary>
/// The key of a cluster. TLS needs it in a certificate, so each start makes one in memory, and no certificate ever expires or needs replacing. Clients compare
/// the <see cref="Pin"/> and nothing else.
/// </summary>
/// <remarks>
/// Both sides allow resumption, because only then does the runtime keep its OpenSSL context. Creating one costs more than the handshake itself.
/// </remarks>
internal sealed class TlsKey : IDisposable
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

    /// <summary>Returns the 32 bytes of the private key.</summary>
    public byte[] Secret() => _key.ExportParameters(includePrivateParameters: true).D!;

    /// <summary>Returns the options for the server side.</summary>
    public SslServerAuthenticationOptions ForAnswers() => ForAnswers(_context);

    internal static SslServerAuthenticationOptions ForAnswers(SslStreamCertificateContext certificate) => new()
    {
        ServerCertificateContext = certificate,
        EnabledSslProtocols = SslProtocols.Tls13,
        AllowRenegotiation = false,
        AllowTlsResume = true,
    };

    /// <summary>Returns the options and the pin of the key that a server name asks for, or of the last key.</summary>
    internal static (SslServerAuthenticationOptions, KeyPin) Choose(IReadOnlyList<TlsKey> keys, string serverName)
    {
        var chosen = keys.FirstOrDefault(
            key => key.Pin.ServerName.Equals(serverName, StringComparison.OrdinalIgnoreCase), keys[^1]);
        return (chosen.ForAnswers(), chosen.Pin);
    }

    /// <summary>Returns the options for the client side.</summary>
    /// <param name="credentials">Name the keys that the other side may show.</param>
    public static SslClientAuthenticationOptions ForCalls(Credentials credentials) => new()
    {
        TargetHost = credentials.Cluster.ServerName,
        EnabledSslProtocols = SslProtocols.Tls13,
        RemoteCertificateValidationCallback = (_, certificate, _, _) =>
            certificate is X509Certificate2 shown && credentials.For(KeyPin.Of(shown)) is not null,
        CertificateChainPolicy = TrustNoAuthority(),
        AllowRenegotiation = false,
        AllowTlsResume = true,
    };

    public void Dispose()
    {
        _certificate.Dispose();
        _key.Dispose();
    }

    /// <summary>Before it calls the callback, the runtime builds a certificate chain. It finds no authority here, and must not look elsewhere.</summary>
    private static X509ChainPolicy TrustNoAuthority() => new()
    {
        TrustMode = X509ChainTrustMode.CustomRootTrust,
        RevocationMode = X509RevocationMode.NoCheck,
        DisableCertificateDownloads = true,
    };
}
