using System.Net.Security;
using KvStore.Daemon.Config;
using KvStore.Daemon.Reporting;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Listeners.Certificates;

/// <summary>
/// The certificate in <c>tls.cert_file</c>. It compares the content of the files, because renewal tools replace files, links and directories in many ways.
/// </summary>
internal sealed class OperatorCertificate : ICertificateSource
{
    private readonly ILogger _log;
    private readonly ReloadProblems _problems;
    private CertificateFiles _files;
    private volatile SslStreamCertificateContext _context;
    private string? _loggedValidity;

    /// <exception cref="ConfigException">The files cannot be used.</exception>
    public OperatorCertificate(string certificatePath, string keyPath, ILogger log)
    {
        (_log, _problems) = (log, new ReloadProblems("TLS certificate stays", log));
        _files = CertificateFiles.Read(certificatePath, keyPath);
        _context = Load(_files);
    }

    public TimeSpan RefreshInterval => TimeSpan.FromSeconds(1);

    public Expiry Expiry => Expiry.Of(Settings.TlsCertFile.Key, _context.IntermediateCertificates.Prepend(_context.TargetCertificate));

    public SslStreamCertificateContext Current() => _context;

    public Task RefreshAsync()
    {
        _problems.Try(() =>
        {
            var files = CertificateFiles.Read(_files.CertificatePath, _files.KeyPath);
            if (files != _files) (_context, _files) = (Load(files), files);
        });

        // An expired certificate does not stop the node, because its replicas and the binary protocol do not need one.
        var validity = _files.ValidityProblem(_context.TargetCertificate, DateTime.UtcNow);
        if (validity is not null && validity != _loggedValidity) _log.LogWarning("{Problem}", validity);
        _loggedValidity = validity;
        return Task.CompletedTask;
    }

    private SslStreamCertificateContext Load(CertificateFiles files)
    {
        var (certificate, intermediates) = files.Parse();
        var context = SslStreamCertificateContext.Create(certificate, intermediates, offline: true);
        _log.LogInformation("loaded the TLS certificate {Path}, valid until {Expiry:u}", files.CertificatePath, certificate.NotAfter.ToUniversalTime());
        return context;
    }
}
