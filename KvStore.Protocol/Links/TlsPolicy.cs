using System.Net.Security;
using System.Security.Authentication;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Links;

/// <summary>The versions and cipher suites that kvd uses: TLS 1.3, and for clients also TLS 1.2.</summary>
internal static class TlsPolicy
{
    /// <summary>Those of TLS 1.3, and those of TLS 1.2 that have ECDHE and AEAD.</summary>
    private static readonly TlsCipherSuite[] s_suites =
    [
        TlsCipherSuite.TLS_AES_128_GCM_SHA256,
        TlsCipherSuite.TLS_AES_256_GCM_SHA384,
        TlsCipherSuite.TLS_CHACHA20_POLY1305_SHA256,
        TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
        TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
        TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
        TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
        TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
        TlsCipherSuite.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
    ];

    /// <summary>Whether the sender of a Hello may use TLS 1.2. Nodes may not, also while they join.</summary>
    public static bool AllowsTls12(Hello hello) => hello is { Role: ConnectionRole.Client, Incarnation: 0 };

    /// <summary>Extends a server's options to TLS 1.2. Call it only for a client without TLS 1.3.</summary>
    /// <remarks>With a list of cipher suites, the runtime neither keeps its OpenSSL context nor resumes.</remarks>
    public static void ExtendToTls12(SslServerAuthenticationOptions options)
    {
        if (!OperatingSystem.IsLinux()) return;
        options.EnabledSslProtocols |= SslProtocols.Tls12;
        options.CipherSuitesPolicy = new CipherSuitesPolicy(s_suites);
    }

    /// <summary>A client checks the result of the handshake, because Windows cannot restrict what it offers.</summary>
    /// <exception cref="AuthenticationException">The server has chosen another cipher suite.</exception>
    public static void RequireAllowed(SslStream tls)
    {
        if (tls.SslProtocol < SslProtocols.Tls13 && !s_suites.Contains(tls.NegotiatedCipherSuite))
            throw new AuthenticationException($"the server chose {tls.NegotiatedCipherSuite}, which is too weak");
    }
}
