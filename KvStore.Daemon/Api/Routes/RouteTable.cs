using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Api.Routes;

/// <summary>All routes of the HTTP API.</summary>
internal static class RouteTable
{
    public const string Root = "/v1/";
    public const string DescriptionPath = "/v1/openapi.json";

    private static readonly Lazy<byte[]> s_description = new(() => OpenApiDocument.Of(All!));

    public static IReadOnlyList<Route> All { get; } =
    [
        GetRoute.Route, WriteRoutes.Put, WriteRoutes.Delete, ListRoute.Route, GetManyRoute.Route, WriteRoutes.Add,
        WriteRoutes.Expire, WriteRoutes.Persist, BatchRoute.Route,
        LeaseRoutes.List, LeaseRoutes.Grant, LeaseRoutes.Renew, LeaseRoutes.Revoke, LockRoutes.Acquire, LockRoutes.Renew, LockRoutes.Release,
        HistoryRoutes.Get, HistoryRoutes.List, UndoRoutes.Commands, UndoRoutes.Plan, UsageRoutes.Sizes, UsageRoutes.Activity,
        ServicesRoute.Route, ChangesRoute.Route,
        new("GET", "/v1/whoami", "whoami", "Says what the caller's token allows.", WhoAmI)
        {
            Successes = [new(200, "the caller", (Success.Json, [CallerDocument.Schema]))],
        },
        new("GET", DescriptionPath, "describe", "Returns this description. It needs no token.", _ => new(HttpResponse.Json(s_description.Value)))
        {
            Successes = [new(200, "an OpenAPI 3.1 document", (Success.Json, []))],
            IsPublic = true,
        },
    ];

    /// <summary>HEAD has the route of GET.</summary>
    public static Route? Find(string method, string path)
    {
        for (var i = 0; i < All.Count; i++)
            if (All[i].Method == (method == "HEAD" ? "GET" : method) && All[i].Matches(path)) return All[i];
        return null;
    }

    public static IEnumerable<string> MethodsOf(string path) =>
        All.Where(route => route.Matches(path)).SelectMany(route => route.Method == "GET" ? ["GET", "HEAD"] : new[] { route.Method });

    private static ValueTask<HttpResponse> WhoAmI(ApiRequest request)
    {
        using var document = CallerDocument.Json(request.Node.Name, request.Node.Host.Cluster is { Topology.IsSecured: true }, request.Principal.Token);
        return new(HttpResponse.Json(document.Finish()));
    }
}
