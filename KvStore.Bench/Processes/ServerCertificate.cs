using System.Net;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Bench.Processes;

/// <summary>A self-signed certificate for 127.0.0.1 that all servers of etcd or Redis share. Its key is of the same kind as that of a kvd cluster.</summary>
/// <param name="Path">The certificate as PEM, which is also its own authority.</param>
/// <param name="KeyPath">The private key as PEM.</param>
/// <param name="Hash">What clients pin.</param>
internal sealed record ServerCertificate(string Path, string KeyPath, string Hash)
{
    public static ServerCertificate CreateIn(DataDirectory directory)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=kvd-bench", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        using X509Certificate2 certificate = request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(7));
        var files = new ServerCertificate(directory.Sub("tls.crt"), directory.Sub("tls.key"), certificate.GetCertHashString(HashAlgorithmName.SHA256));
        File.WriteAllText(files.Path, certificate.ExportCertificatePem());
        File.WriteAllText(files.KeyPath, key.ExportPkcs8PrivateKeyPem());
        return files;
    }

    public SslClientAuthenticationOptions ClientOptions() => new()
    {
        TargetHost = "127.0.0.1",
        RemoteCertificateValidationCallback = (_, shown, _, _) => shown?.GetCertHashString(HashAlgorithmName.SHA256) == Hash,
    };
}
