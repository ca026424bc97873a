using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Daemon.Config;

/// <summary>The content of <c>tls.cert_file</c> and <c>tls.key_file</c> at one moment. No message repeats any of it, because it holds a private key.</summary>
internal sealed record CertificateFiles(string CertificatePath, string KeyPath)
{
    private const string CertificateBegin = "BEGIN CERTIFICATE-";
    private const int MinRsaBits = 2048;

    /// <summary>The curves with which TLS 1.3 signs: P-256, P-384 and P-521.</summary>
    private static readonly string[] s_curves = ["1.2.840.10045.3.1.7", "1.3.132.0.34", "1.3.132.0.35"];

    private string CertificateText { get; init; } = "";

    private string KeyText { get; init; } = "";

    /// <exception cref="ConfigException">A file cannot be read.</exception>
    public static CertificateFiles Read(string certificatePath, string keyPath) => new(certificatePath, keyPath)
    {
        CertificateText = TextOf(Settings.TlsCertFile, certificatePath),
        KeyText = TextOf(Settings.TlsKeyFile, keyPath),
    };

    /// <summary>Checks the files as a start would, and returns what would not stop it.</summary>
    /// <exception cref="ConfigException">The files cannot be used.</exception>
    public static string[] WarningsOf(KvdConfig config)
    {
        if (config.TlsClientCaFile is not { } path) return OwnWarningsOf(config);
        AuthoritiesIn(TextOf(Settings.TlsClientCaFile, path), path);
        return config.Etcd is null ? ["tls.client_ca_file has no effect, because etcd.listen is not set", .. OwnWarningsOf(config)] : OwnWarningsOf(config);
    }

    /// <summary>Parses the text of <c>tls.client_ca_file</c>.</summary>
    /// <exception cref="ConfigException">It cannot verify any client.</exception>
    public static X509Certificate2Collection AuthoritiesIn(string text, string path)
    {
        var all = CertificatesIn(text, Settings.TlsClientCaFile, path);
        return all.Any(certificate => certificate.SubjectName.RawData.AsSpan().SequenceEqual(certificate.IssuerName.RawData))
            ? all
            : throw Refuse(Settings.TlsClientCaFile, path, "it has no root certificate. Add that of the CA which has issued these");
    }

    private static string[] OwnWarningsOf(KvdConfig config)
    {
        if (config is not { TlsCertFile: { } certificatePath, TlsKeyFile: { } keyPath }) return [];
        if (config is { Api: null, Etcd: null }) return ["tls.cert_file has no effect, because neither api.listen nor etcd.listen is set"];
        var files = Read(certificatePath, keyPath);
        using var certificate = files.Parse().Certificate;
        return files.ValidityProblem(certificate, DateTime.UtcNow) is { } problem ? [problem] : [];
    }

    /// <summary>Returns the certificate that belongs to the key, with that key, and the other certificates of the file. Their order does not matter.</summary>
    /// <exception cref="ConfigException">The files cannot be used for TLS 1.3.</exception>
    public (X509Certificate2 Certificate, X509Certificate2Collection Intermediates) Parse()
    {
        var all = CertificatesIn(CertificateText, Settings.TlsCertFile, CertificatePath);
        using var key = Key();
        var publicKey = new PublicKey(key).EncodedKeyValue.RawData;
        var own = all.FirstOrDefault(certificate => certificate.PublicKey.EncodedKeyValue.RawData.AsSpan().SequenceEqual(publicKey))
            ?? throw BadKey($"it is not the key of any certificate in {CertificatePath}");
        try
        {
            return (key is RSA rsa ? own.CopyWithPrivateKey(rsa) : own.CopyWithPrivateKey((ECDsa)key), [.. all.Where(other => !other.Equals(own))]);
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException)
        {
            throw BadCertificate("its key is neither a plain RSA key nor an ECDSA key");
        }
    }

    /// <summary>Returns why clients refuse the certificate at this time, or null.</summary>
    public string? ValidityProblem(X509Certificate2 certificate, DateTime utcNow) =>
        certificate.NotAfter.ToUniversalTime() is var end && end < utcNow ? $"the TLS certificate {CertificatePath} expired at {end:u}, so clients refuse it"
        : certificate.NotBefore.ToUniversalTime() is var begin && begin > utcNow ? $"the TLS certificate {CertificatePath} is not valid before {begin:u}"
        : null;

    /// <exception cref="ConfigException">The file cannot be read.</exception>
    public static string TextOf(Setting setting, string path)
    {
        try
        {
            // Opening a pipe would block. It has no length.
            if (File.Exists(path) && (File.ResolveLinkTarget(path, returnFinalTarget: true) ?? new FileInfo(path)) is FileInfo { Exists: true, Length: 0 })
                throw Refuse(setting, path, "it is empty, or not a regular file");
            var text = ConfigText.Read(path);

            // The parser wants white space between blocks. cat joins files without it if they lack a final line break or have a byte order mark.
            return text.Replace("-----BEGIN", "\n-----BEGIN", StringComparison.Ordinal).Replace('\uFEFF', '\n');
        }
        catch (FormatException e)
        {
            const string Tools = "'openssl x509', 'openssl pkey' or 'openssl pkcs12 -noenc'";
            throw Refuse(setting, path, $"{e.Message}. Convert DER or PKCS #12 to PEM, with {Tools}");
        }
        catch (UnauthorizedAccessException e)
        {
            throw Refuse(
                setting, path, $"{e.Message}. This process runs as the user {Environment.UserName}; 'namei -l {path}' shows the permissions along the path");
        }
        catch (IOException e)
        {
            throw Refuse(setting, path, e.Message);
        }
    }

    private static ConfigException Refuse(Setting setting, string path, string reason) => new($"{setting.Key} = {path} cannot be used: {reason}");

    private ConfigException BadCertificate(string reason) => Refuse(Settings.TlsCertFile, CertificatePath, reason);

    private ConfigException BadKey(string reason) => Refuse(Settings.TlsKeyFile, KeyPath, reason);

    private static X509Certificate2Collection CertificatesIn(string text, Setting setting, string path)
    {
        var all = new X509Certificate2Collection();
        try
        {
            all.ImportFromPem(text);
        }
        catch (CryptographicException)
        {
            throw Refuse(setting, path, "a certificate in it is corrupt");
        }

        // The parser skips a block that is cut off, and a chain without its intermediate fails only in the clients.
        if (all.Count < text.AsSpan().Count(CertificateBegin)) throw Refuse(setting, path, "a certificate in it is cut off or corrupt");
        return all.Count > 0 ? all : throw Refuse(setting, path, "it has no PEM certificate, which begins with the line -----BEGIN CERTIFICATE-----");
    }

    private AsymmetricAlgorithm Key()
    {
        if (KeyText.Contains("ENCRYPTED PRIVATE KEY-", StringComparison.Ordinal) || KeyText.Contains("Proc-Type: 4,ENCRYPTED", StringComparison.Ordinal))
            throw BadKey($"it has a passphrase. 'openssl pkey -in {KeyPath}' prints the key without one");
        var count = KeyText.AsSpan().Count("PRIVATE KEY-");
        if (count == 0) throw BadKey("it has no PEM key, which begins with a line such as -----BEGIN PRIVATE KEY-----");
        if (count > 2) throw BadKey("it has more than one key");
        var key = Import(ECDsa.Create()) ?? Import(RSA.Create()) ?? throw BadKey("its key is cut off or corrupt, or is neither RSA nor ECDSA");
        if (key is ECDsa ec ? s_curves.Contains(ec.ExportParameters(includePrivateParameters: false).Curve.Oid?.Value) : key.KeySize >= MinRsaBits) return key;
        key.Dispose();
        throw BadKey($"the key must be RSA with at least {MinRsaBits} bits, or ECDSA on P-256, P-384 or P-521");
    }

    private AsymmetricAlgorithm? Import(AsymmetricAlgorithm key)
    {
        try
        {
            key.ImportFromPem(KeyText);
            return key;
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException or NotSupportedException)
        {
            key.Dispose();
            return null;
        }
    }
}
