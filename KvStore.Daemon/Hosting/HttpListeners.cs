using System.Net;
using KvStore.Core.Io;
using KvStore.Daemon.Api;
using KvStore.Daemon.Config;
using KvStore.Daemon.Etcd;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Certificates;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Links;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Hosting;

/// <summary>Connects the parts of the HTTP API and of the etcd listener. A listener without an address has no parts.</summary>
internal sealed class HttpListeners : IDisposable
{
    private readonly ServerCertificates? _certificates;
    private readonly ApiContext? _api;
    private readonly EtcdBackend? _etcd;
    private readonly List<HttpAcceptor> _acceptors = [];

    /// <exception cref="ConfigException">The operator's certificate cannot be used.</exception>
    /// <exception cref="AddressException">An address cannot be bound.</exception>
    public HttpListeners(
        NodeHost host, KvdConfig config, IReadOnlyDictionary<string, Func<HttpResponse>> pages, ConnectionLimits limits, IClock clock, IScheduler scheduler,
        EventLoops loops, ILogger log)
    {
        if (config is { Api: null, Etcd: null }) return;
        _certificates = new ServerCertificates(config, () => host.Cluster, log, () => host.PreferredHosts);
        var hosts = HttpRoutes.HostsOf(host, config);
        try
        {
            if (config.Api is { } api)
            {
                _api = new ApiContext(config.NodeName, host, clock, scheduler);
                var handler = new ApiHandler(
                    _api, new ApiAccess(host, log), new AnonymousAccess(host, hosts, config.ApiMayBeOpen), new HttpPages(pages, log),
                    StatusPage.Files.Keys.Concat(["/livez", "/readyz"]).ToHashSet(), log);
                Listen(Settings.Api, api, config.ApiOn!, new HttpService(ApiConnection.Limit, accepted => new ApiConnection(accepted), handler.RespondAsync));
            }

            if (config.Etcd is { } etcd)
            {
                _etcd = new EtcdBackend(host, clock, log);
                var handler = new EtcdHandler(_etcd, new AnonymousAccess(host, hosts, config.EtcdMayBeOpen), log);
                Listen(
                    Settings.Etcd, etcd, config.EtcdOn!,
                    new HttpService(EtcdConnection.Limit, handler.Connect, handler.RespondAsync, HasHttp2: true)
                    {
                        Clients = _certificates.Clients,
                    });
            }
        }
        catch
        {
            Dispose();
            throw;
        }

        void Listen(Setting setting, HostPort written, IPEndPoint on, HttpService service) => _acceptors.Add(
            Binding.Listen(written, on, setting, address => new HttpAcceptor(address, service, _certificates.Current, limits, scheduler, loops, log)));
    }

    public IEnumerable<Expiry> Expiries => _certificates?.Expiries ?? [];

    public void EndWaiters() => _etcd?.Waiters.End();

    public void StopAccepting() => _acceptors.ForEach(acceptor => acceptor.StopAccepting());

    public void Dispose()
    {
        _acceptors.ForEach(acceptor => acceptor.Dispose());
        _api?.Dispose();
        _etcd?.Dispose();
        _certificates?.Dispose();
    }
}
