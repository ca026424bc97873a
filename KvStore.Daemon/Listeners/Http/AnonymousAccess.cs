using KvStore.Core.Node.Requests;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>Decides about the requests of an HTTP listener that show no secret.</summary>
/// <param name="mayBeOpen">Whether other hosts may use this listener while the cluster is open.</param>
internal sealed class AnonymousAccess(IListenerHost host, HostCheck hosts, bool mayBeOpen)
{
    private const string ForeignOrigin = "a web page of another origin has sent this request, or a proxy has replaced "
        + "its Host header. A proxy must keep that header; in nginx: 'proxy_set_header Host $http_host;'";

    /// <summary>Whether the caller has shown no secret.</summary>
    public static bool IsAnonymous(Principal principal) => principal.Identity == Identity.Anonymous || principal.Token?.Name == AccessToken.Anybody;

    /// <summary>
    /// Returns why a request without a secret is refused, or null. Any web page can make an operator's browser send one: to this address with the page's
    /// Origin, or to the page's own name, which it has pointed here (DNS rebinding).
    /// </summary>
    /// <param name="principal">Null for a route that needs none.</param>
    public async ValueTask<(int Status, string Message)?> RefusalOfAsync(HttpExchange exchange, ClientConnection connection, Principal? principal, string path)
    {
        if (principal is null ? host.Cluster is { Topology.IsSecured: true } : !IsAnonymous(principal)) return null;
        if (principal?.Identity == Identity.Anonymous && host.Cluster is not null && !mayBeOpen && !connection.IsLoopback)
            return (403, "this cluster is open, so this listener admits only this host. Secure the cluster, or accept the risk with network.insecure = true");

        // A browser sends no trailers field, and gRPC always does.
        if (exchange.Header("TE") == "trailers" && exchange.IsHttp2) return null;
        var authority = exchange.Authority;
        if (!await hosts.AllowsAsync(path, authority, exchange.Connection.LocalAddress)) return (421, HttpPages.UnknownHost);
        return principal is not null && IsForeign(exchange) ? (403, ForeignOrigin) : null;
    }

    /// <summary>
    /// A browser's own verdict also holds behind a proxy that replaces the Host field. It sends one only over TLS or
    /// to loopback, where no other site can rebind a name.
    /// </summary>
    private static bool IsForeign(HttpExchange exchange)
    {
        var site = exchange.Header("Sec-Fetch-Site");
        if (exchange.Header("Origin") is not { } origin) return site is "cross-site" or "same-site";
        return site != "same-origin"
            && !origin.EndsWith($"://{exchange.Authority}", StringComparison.OrdinalIgnoreCase);
    }
}
