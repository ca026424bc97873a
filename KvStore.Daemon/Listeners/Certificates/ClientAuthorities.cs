using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using KvStore.Daemon.Config;
using KvStore.Daemon.Reporting;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Listeners.Certificates;

/// <summary>What a client has shown in its TLS handshake.</summary>
/// <param name="Name">The name of the token that the common name of its certificate stands for.</param>
/// <param name="Problem">Why the certificate is invalid, or null.</param>
internal sealed record ClientCertificate(string Name, string? Problem);

/// <summary>Verifies client certificates against the CAs in <c>tls.client_ca_file</c>, and follows changes of that file.</summary>
internal sealed class ClientAuthorities
{
    private const string CommonNameOid = "2.5.4.3";

    private readonly string _path;
    private readonly ILogger _log;
    private readonly ReloadProblems _problems;
    private string _text;
    private volatile X509Certificate2Collection _authorities;

    /// <exception cref="ConfigException">The file cannot be used.</exception>
    public ClientAuthorities(string path, ILogger log)
    {
        (_path, _log, _problems) = (path, log, new ReloadProblems("client CAs stay", log));
        _text = CertificateFiles.TextOf(Settings.TlsClientCaFile, path);
        _authorities = CertificateFiles.AuthoritiesIn(_text, path);
    }

    public Expiry Expiry => Expiry.Of(Settings.TlsClientCaFile.Key, _authorities);

    /// <summary>May block. One call at a time.</summary>
    public void Refresh() => _problems.Try(() =>
    {
        var text = CertificateFiles.TextOf(Settings.TlsClientCaFile, _path);
        if (text == _text) return;
        (_authorities, _text) = (CertificateFiles.AuthoritiesIn(text, _path), text);
        _log.LogInformation("loaded the client CAs in {Path}", _path);
    });

    /// <summary>
    /// Makes a handshake ask for a certificate. It succeeds without a valid one, because the client may have a password, and
    /// because a call can say what is wrong.
    /// </summary>
    public void Request(SslServerAuthenticationOptions options, Action<ClientCertificate> shown)
    {
        // A resumed session lacks the client's intermediates, and may stem from a CA that was removed since.
        (options.ClientCertificateRequired, options.AllowTlsResume) = (true, false);
        options.CertificateChainPolicy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
            DisableCertificateDownloads = true,
            ApplicationPolicy = { new System.Security.Cryptography.Oid("1.3.6.1.5.5.7.3.2") },
        };
        options.CertificateChainPolicy.CustomTrustStore.AddRange(_authorities);
#pragma warning disable CA5359 // EtcdAccess refuses the calls of a certificate that has a problem.
        options.RemoteCertificateValidationCallback = (_, certificate, chain, errors) =>
        {
            if (certificate is X509Certificate2 own) shown(new ClientCertificate(NameOf(own), errors == SslPolicyErrors.None ? null : ProblemOf(chain)));
            return true;
        };
#pragma warning restore CA5359
    }

    /// <summary>Escapes what the name of a token cannot contain: a colon becomes _3A.</summary>
    private static string NameOf(X509Certificate2 certificate) =>
        Uri.EscapeDataString(CommonNameOf(certificate)).Replace("~", "%7E").Replace('%', '_');

    /// <summary>Of several common names, the last counts, as in etcd.</summary>
    private static string CommonNameOf(X509Certificate2 certificate) => certificate.SubjectName
        .EnumerateRelativeDistinguishedNames()
        .FirstOrDefault(name => !name.HasMultipleElements && name.GetSingleElementType().Value == CommonNameOid)?.GetSingleElementValue() ?? "";

    private static string ProblemOf(X509Chain? chain) =>
        chain?.ChainStatus.Aggregate(X509ChainStatusFlags.NoError, (all, status) => all | status.Status) switch
        {
            X509ChainStatusFlags.NotTimeValid => "it or its CA has expired, or is not valid yet",
            X509ChainStatusFlags.NotValidForUsage => "its extended key usage lacks clientAuth",
            _ => "no CA in tls.client_ca_file has signed it",
        };
}
