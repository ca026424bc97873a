using Google.Protobuf;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Daemon.Etcd.Transport;
using KvStore.Daemon.Listeners.Http;

namespace KvStore.Daemon.Etcd;

/// <summary>The pages /health, /livez and /readyz, and gRPC's health service.</summary>
internal static class HealthMethods
{
    private const string Serializable = "serializable_read";
    private const string Linearizable = "linearizable_read";

    /// <summary>A stream keeps its memory, so a connection without a token gets only a few.</summary>
    private const int MaxAnonymousCalls = 4;

    private static readonly string[] s_readiness = ["data_corruption", Serializable, Linearizable, "non_learner"];

    private static readonly TimeSpan s_watchInterval = TimeSpan.FromSeconds(1);

    public static async Task<HttpResponse> HealthAsync(EtcdBackend node, string query) =>
        await ProblemAsync(node, Has(query, "serializable=true") ? Serializable : Linearizable) is null
            ? HttpResponse.Json("""{"health":"true","reason":""}"""u8.ToArray())
            : HttpResponse.Json("""{"health":"false","reason":"RAFT NO LEADER"}"""u8.ToArray()) with { Status = 503 };

    /// <summary>Returns the checks of a probe's path, or null if it is none.</summary>
    public static string[]? ChecksOf(ReadOnlySpan<char> path) => path switch
    {
        "/livez" or $"/livez/{Serializable}" => [Serializable],
        "/readyz" => s_readiness,
        _ when path.StartsWith("/readyz/") && path["/readyz/".Length..].ToString() is var check
            && s_readiness.Contains(check) => [check],
        _ => null,
    };

    public static async Task<HttpResponse> ProbeAsync(EtcdBackend node, string[] checks, string query)
    {
        var (lines, isHealthy) = ("", true);
        foreach (var check in checks.Where(check => !Has(query, $"exclude={check}")))
        {
            var problem = await ProblemAsync(node, check);
            lines += problem is null ? $"[+]{check} ok\n" : $"[-]{check} failed: {problem}\n";
            isHealthy &= problem is null;
        }

        var isVerbose = Has(query, "verbose") || $"&{query}".Contains("&verbose=", StringComparison.Ordinal);
        return isHealthy ? HttpResponse.Text(200, isVerbose ? $"{lines}ok\n" : "ok\n") : HttpResponse.Text(503, lines);
    }

    public static async ValueTask<IMessage> CheckAsync(EtcdBackend node, HealthCheckRequest request) =>
        request.Service.Length == 0 ? await StatusAsync(node) : throw new EtcdException(GrpcCode.NotFound, "unknown service");

    /// <summary>Sends the status, and each change of it.</summary>
    public static async Task WatchAsync(EtcdBackend node, EtcdExchange exchange)
    {
        if (exchange.Login is null && exchange.Connection.Pending > MaxAnonymousCalls) throw EtcdException.TooManyRequests;
        var isKnown = (await exchange.ReadSingleAsync<HealthCheckRequest>()).Service.Length == 0;
        using var end = exchange.LinkEnd();
        for (var sent = (HealthCheckResponse?)null; ; await Task.Delay(s_watchInterval, end.Token))
        {
            var status = isKnown ? await StatusAsync(node) : new HealthCheckResponse { Status = HealthCheckResponse.Types.Status.ServiceUnknown };
            if (status.Equals(sent)) continue;
            await exchange.WriteAsync(sent = status);
            await exchange.FlushAsync();
        }
    }

    private static bool Has(string query, string parameter) => $"&{query}&".Contains($"&{parameter}&", StringComparison.Ordinal);

    private static async Task<HealthCheckResponse> StatusAsync(EtcdBackend node) => new()
    {
        Status = await ProblemAsync(node, Linearizable) is null ? HealthCheckResponse.Types.Status.Serving : HealthCheckResponse.Types.Status.NotServing,
    };

    /// <summary>
    /// Returns why one of etcd's health checks fails, or null. Only the linearizable read needs a primary. The others
    /// pass on any member, because kvd has neither learner members nor corruption alarms.
    /// </summary>
    private static async Task<string?> ProblemAsync(EtcdBackend node, string check) => check == Linearizable
        ? (await ClusterMethods.StatusAsync(node)).Errors.FirstOrDefault()
        : node.Host.Cluster is null ? node.Host.WhyNot.Message : null;
}
