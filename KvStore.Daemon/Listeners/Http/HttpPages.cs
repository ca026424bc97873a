using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>Serves fixed paths that take no input: probes, metrics and the status page. Both HTTP listeners have them.</summary>
/// <param name="routes">A function may take a few milliseconds, and may run on several threads at once.</param>
internal sealed class HttpPages(IReadOnlyDictionary<string, Func<HttpResponse>> routes, ILogger log)
{
    public const string UnknownHost = "kvd does not know this host name. Use an IP address, or add the name to network.http_hosts in kvd.conf";

    /// <summary>OPTIONS gets the answer of GET, because HAProxy probes with it unless it is told otherwise.</summary>
    public HttpResponse Respond(string method, string path)
    {
        if (method is not ("GET" or "HEAD" or "OPTIONS") || !routes.TryGetValue(path, out var route)) return Refusal(path);
        try
        {
            return route();
        }
        catch (Exception e)
        {
            log.LogError(e, "{Path} failed", path);
            return HttpResponse.Text(500, "failed, see the log\n");
        }
    }

    private HttpResponse Refusal(string path) =>
        routes.ContainsKey(path) ? HttpResponse.Text(405, "GET only\n") with { Headers = [("Allow", "GET, HEAD, OPTIONS")] }
        : path.StartsWith("/v1/", StringComparison.Ordinal) ? HttpResponse.Text(404, "the HTTP API has a port of its own: set api.listen in kvd.conf\n")
        : HttpResponse.Text(404, $"not found; there is {string.Join(", ", routes.Keys.Where(known => known.LastIndexOf('/') == 0))}\n");
}
