using KvStore.Core.Io;
using KvStore.Daemon.Api;
using KvStore.Daemon.Config;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Certificates;
using KvStore.Daemon.Listeners.Http;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Hosting;

/// <summary>Connects the parts of the HTTP API. It exists only if <c>api.listen</c> is set.</summary>
internal sealed class ApiHost : IDisposable
{
    private readonly ServerCertificates _certificates;
    private readonly ApiNode _node;
    private readonly ApiListener _listener;

    /// <exception cref="ConfigException">The operator's certificate cannot be used.</exception>
    /// <exception cref="AddressException">The address cannot be bound.</exception>
    public ApiHost(
        NodeHost host, KvdConfig config, IReadOnlyDictionary<string, Func<HttpResponse>> pages, ConnectionLimits limits, IClock clock, IScheduler scheduler,
        EventLoops loops, ILogger log)
    {
        _certificates = new ServerCertificates(config, () => host.Cluster, log);
        _node = new ApiNode(config.NodeName, host, clock, scheduler);
        var access = new ApiAccess(host, HttpRoutes.HostsOf(host, config), config.ApiMayBeOpen, log);
        var handler = new ApiHandler(_node, access, new HttpPages(pages, log), StatusPage.Files.Keys.Concat(["/livez", "/readyz"]).ToHashSet(), log);
        try
        {
            _listener = Binding.Listen(config.Api!.Value, config.ApiOn!, Settings.Api, address =>
                new ApiListener(address, handler, _certificates.Current, limits, scheduler, loops, log));
        }
        catch
        {
            _node.Dispose();
            _certificates.Dispose();
            throw;
        }
    }

    public void StopAccepting() => _listener.StopAccepting();

    public void Dispose()
    {
        _listener.Dispose();
        _node.Dispose();
        _certificates.Dispose();
    }
}
