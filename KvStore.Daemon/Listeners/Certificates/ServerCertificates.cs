using System.Net.Security;
using System.Runtime.CompilerServices;
using KvStore.Core.Node.DataDirectory;
using KvStore.Daemon.Config;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Links;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Listeners.Certificates;

/// <summary>
/// The certificate that the API listener shows: the operator's own, or one from the cluster's CA. A timer does all that may block, so that a handshake
/// waits neither for a file nor for a name server. Replaced certificates are left to the garbage collector, because handshakes may still use them.
/// </summary>
internal sealed class ServerCertificates : IDisposable
{
    private readonly ICertificateSource _source;
    private readonly PeriodicTimer _timer;

    /// <param name="aliases">More names for an issued certificate, which may change.</param>
    /// <exception cref="ConfigException">The operator's files cannot be used.</exception>
    public ServerCertificates(
        KvdConfig config, Func<ClusterFile?> cluster, ILogger log, Func<IEnumerable<string>>? aliases = null)
    {
        // Its static constructor lets a user without a home directory build certificate chains.
        RuntimeHelpers.RunClassConstructor(typeof(TlsKey).TypeHandle);
        _source = config is { TlsCertFile: { } certificate, TlsKeyFile: { } key }
            ? new OperatorCertificate(certificate, key, log)
            : new IssuedCertificate(
                config, cluster, () => [.. HostAddresses.WithName(), .. aliases?.Invoke() ?? []], HostCheck.SystemNamesAsync);
        Clients = config is { TlsClientCaFile: { } authorities, Etcd: not null } ? new ClientAuthorities(authorities, log) : null;
        _timer = new PeriodicTimer(Clients is null ? _source.RefreshInterval : TimeSpan.FromSeconds(1));
        _ = Task.Run(() => RefreshAsync(log));
    }

    /// <summary>Null unless the etcd listener takes client certificates.</summary>
    public ClientAuthorities? Clients { get; }

    /// <summary>Those of the operator's files. A node renews an issued certificate itself.</summary>
    public IEnumerable<Expiry> Expiries => new[] { (_source as OperatorCertificate)?.Expiry, Clients?.Expiry }.OfType<Expiry>();

    /// <summary>Returns the certificate for one handshake. Any thread.</summary>
    public SslStreamCertificateContext Current() => _source.Current();

    public void Dispose() => _timer.Dispose();

    private async Task RefreshAsync(ILogger log)
    {
        var ticks = 0L;
        do
        {
            try
            {
                Clients?.Refresh();
                if (ticks++ % (long)(_source.RefreshInterval / _timer.Period) == 0) await _source.RefreshAsync();
            }
            catch (Exception failure)
            {
                // The process may lack descriptors for a moment.
                log.LogWarning("the TLS certificate could not be refreshed: {Reason}", failure.Message);
            }
        }
        while (await _timer.WaitForNextTickAsync());
    }
}
