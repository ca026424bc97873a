using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.Tests.Processes;
using NUnit.Framework;

namespace KvStore.Tests.Manual;

/// <summary>A real nginx on loopback, with a self-signed certificate in fullchain.pem.</summary>
internal sealed class Nginx : IDisposable
{
    private const string Program = "/usr/sbin/nginx";

    private readonly BackgroundProcess _process;

    /// <param name="directory">It stands for /etc/nginx/kvd.</param>
    /// <param name="site">The content of the http block. Its port 443 becomes <see cref="Address"/>.</param>
    public Nginx(string directory, string site)
    {
        if (!File.Exists(Program)) Assert.Ignore("nginx is not installed");
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=proxy", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(System.Net.IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        using var certificate = request.CreateSelfSigned(DateTime.UtcNow.AddDays(-1), DateTime.UtcNow.AddDays(1));
        File.WriteAllText($"{directory}/fullchain.pem", certificate.ExportCertificatePem());
        File.WriteAllText($"{directory}/privkey.pem", key.ExportPkcs8PrivateKeyPem());
        File.WriteAllText($"{directory}/nginx.conf", $$"""
            daemon off;
            pid nginx.pid;
            user {{Environment.UserName}};
            error_log stderr notice;
            events {}
            http {
              access_log off;
              client_body_temp_path temp; proxy_temp_path temp;
              fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
              {{site.Replace("listen 443", $"listen {Address}").Replace("/etc/nginx/kvd", directory)}}
            }
            """);
        _process = new BackgroundProcess(Program, "-p", directory, "-e", "stderr", "-c", "nginx.conf");
        _process.Prints("start worker process ");
    }

    public string Address { get; } = $"127.0.0.1:{KvdBinary.FreePort()}";

    public void Dispose() => _process.Dispose();
}
