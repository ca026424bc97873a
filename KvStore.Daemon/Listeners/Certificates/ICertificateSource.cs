using System.Net.Security;

namespace KvStore.Daemon.Listeners.Certificates;

/// <summary>Provides the certificate for <see cref="ServerCertificates"/>.</summary>
internal interface ICertificateSource
{
    TimeSpan RefreshInterval { get; }

    /// <summary>Does no I/O. Any thread.</summary>
    SslStreamCertificateContext Current();

    /// <summary>Looks for changes on this host, which may block. One call at a time.</summary>
    Task RefreshAsync();
}
