using System.Net;
using System.Net.Security;
using KvStore.Core.Io.Loops;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Listeners;

/// <summary>A further protocol of the data port, which a client selects in its TLS handshake.</summary>
internal interface IAlpnService
{
    SslApplicationProtocol Protocol { get; }

    /// <summary>Returns when the connection has ended or was refused. The caller closes it.</summary>
    /// <param name="plain">The link below TLS. It counts against the <see cref="HandshakeLimits"/>.</param>
    Task ServeAsync(TlsLink link, LoopLink plain, IPEndPoint remote);
}
