using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Tests.Daemon.Config;

/// <summary>An operator's certificate for kv.example with an intermediate and a root, and the two files in a temporary directory.</summary>
internal sealed class PemFiles : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kvd-pem-").FullName;
    private readonly X509Certificate2 _root;
    private readonly X509Certificate2 _intermediate;
    private readonly ECDsa _rootKey = ECDsa.Create(ECCurve.NamedCurves.nistP256);
    private readonly ECDsa _intermediateKey = ECDsa.Create(ECCurve.NamedCurves.nistP256);

    public PemFiles()
    {
        _root = Sign("root", _rootKey, "root", _rootKey, days: 9);
        _intermediate = Sign("intermediate", _intermediateKey, "root", _rootKey, days: 9);
        Renew();
    }

    public string CertificatePath => Path.Combine(_directory, "cert.pem");

    public string KeyPath => Path.Combine(_directory, "key.pem");

    public string Root => _root.ExportCertificatePem() + "\n";

    public string Intermediate => _intermediate.ExportCertificatePem() + "\n";

    public string Leaf { get; private set; } = "";

    public string Key { get; private set; } = "";

    /// <summary>Writes a new certificate and its key.</summary>
    /// <param name="days">The certificate expires after so many days.</param>
    public void Renew(AsymmetricAlgorithm? key = null, int days = 7, string name = "kv.example")
    {
        using var own = key ?? ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var leaf = Sign(name, own, "intermediate", _intermediateKey, days);
        (Leaf, Key) = (leaf.ExportCertificatePem() + "\n", own.ExportPkcs8PrivateKeyPem() + "\n");
        File.WriteAllText(CertificatePath, Leaf + Intermediate);
        File.WriteAllText(KeyPath, Key);
    }

    public void Dispose()
    {
        foreach (var part in (IDisposable[])[_root, _intermediate, _rootKey, _intermediateKey]) part.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    private static X509Certificate2 Sign(string name, AsymmetricAlgorithm key, string issuer, ECDsa issuerKey, int days)
    {
        var request = new CertificateRequest(new X500DistinguishedName($"CN={name}"), new PublicKey(key), HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName(name);
        request.CertificateExtensions.Add(name.Contains('.') ? names.Build() : X509BasicConstraintsExtension.CreateForCertificateAuthority());
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, critical: false));
        request.CertificateExtensions.Add(
            X509AuthorityKeyIdentifierExtension.CreateFromSubjectKeyIdentifier(new X509SubjectKeyIdentifierExtension(new PublicKey(issuerKey), false)));
        var now = DateTimeOffset.UtcNow;
        return request.Create(
            new X500DistinguishedName($"CN={issuer}"), X509SignatureGenerator.CreateForECDsa(issuerKey), now.AddDays(-9), now.AddDays(days),
            RandomNumberGenerator.GetBytes(8));
    }
}
