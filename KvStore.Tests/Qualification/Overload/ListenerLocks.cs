using System.Diagnostics;
using System.Text.Json.Nodes;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>
/// Holds locks with the heavy writer's token, through its listener. For gRPC, they share the writer's connection. The
/// native client of <see cref="Tenants"/> covers the third listener.
/// </summary>
internal sealed class ListenerLocks : IDisposable
{
    private readonly CancellationTokenSource _end = new();
    private readonly List<Task<string?>> _losses = [];
    private HttpClient? _http;

    public static async Task<ListenerLocks> HoldAsync(WriterGroup writers)
    {
        var locks = new ListenerLocks();
        if (writers.First is EtcdWriter etcd)
        {
            // Go's client keeps a lease until a whole TTL has passed without an answer.
            foreach (var ttl in (int[])[5, 15]) locks.Keep(await etcd.GrantAsync(ttl), ttl, graceSeconds: ttl);
        }
        else if (writers.First is not NativeWriter)
        {
            locks.Keep(await locks.AcquireAsync(writers.FirstTarget), ttl: 15, graceSeconds: 10);
        }

        return locks;
    }

    /// <summary>Ends the renewals, and says how locks were lost.</summary>
    public async Task<List<string>> EndAsync()
    {
        await _end.CancelAsync();
        return [.. (await Task.WhenAll(_losses)).OfType<string>()];
    }

    public void Dispose()
    {
        _end.Dispose();
        _http?.Dispose();
    }

    private async Task<Func<Task<bool>>> AcquireAsync(Target target)
    {
        var http = _http = target.NewHttpClient(target.Node.ApiPort!.Value);
        if (target.Secret is { } secret) http.DefaultRequestHeaders.Authorization = new("Bearer", secret);
        var path = $"/v1/locks/heavy/{Guid.NewGuid()}";
        using var granted = await http.PostAsync(new Uri(path, UriKind.Relative), null);
        var lease = JsonNode.Parse(await granted.EnsureSuccessStatusCode().Content.ReadAsStringAsync())!["lease"];
        return async () =>
        {
            using var renewed = await http.PutAsync(new Uri($"{path}?lease={lease}", UriKind.Relative), null);
            return renewed.IsSuccessStatusCode;
        };
    }

    private void Keep(Func<Task<bool>> renew, int ttl, double graceSeconds)
    {
        _losses.Add(KeepAsync());

        async Task<string?> KeepAsync()
        {
            using var timer = new PeriodicTimer(TimeSpan.FromSeconds(ttl / 3.0));
            using var stop = _end.Token.Register(timer.Dispose);
            for (var (age, isLast) = (Stopwatch.StartNew(), false); !isLast; age.Restart())
            {
                isLast = !await timer.WaitForNextTickAsync();
                var renewal = renew().WaitAsync(TimeSpan.FromSeconds(graceSeconds));
                await ((Task)renewal).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                var isRenewed = renewal.IsCompletedSuccessfully && await renewal;
                if (!isRenewed || age.Elapsed.TotalSeconds > graceSeconds)
                    return $"TTL {ttl} s: {(isRenewed ? "renewed" : "failed")} after {age.Elapsed.TotalSeconds:F1} s";
            }

            return null;
        }
    }
}
