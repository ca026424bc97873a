using System.Collections.Concurrent;
using System.Net;
using Grpc.Core;
using KvStore.Protocol.Client;
using KvStore.Protocol.Hosting;
using KvStore.Tests.Processes.Clients;
using KvStore.Tests.Processes.Etcd;
using Microsoft.Extensions.Configuration;

namespace KvStore.Tests.Processes.Services;

/// <summary>A long-running client, as <see cref="LongRunningClientTests"/> observes it.</summary>
/// <param name="Follows">Whether it is up to date, given the current value of the key.</param>
/// <param name="Error">The error with which it has ended, or null.</param>
internal sealed record RunningClient(string Name, Func<string, bool> Follows, Func<string?> Error, Func<string> Log);

/// <summary>One client of each kind, through the local socket and with a token. All follow one key.</summary>
internal sealed class RunningClients : IDisposable
{
    public const string Prefix = "{etcd}env/";
    public const string Key = Prefix + "V";

    private const int Registered = 12;

    private readonly KvdCluster _cluster;
    private readonly List<IDisposable> _owned = [];
    private volatile bool _isDisposed;

    public RunningClients(KvdCluster cluster, string token, string[] apiUrls, string[] etcdUrls)
    {
        _cluster = cluster;
        foreach (var (way, connection) in ((string, string)[])[("socket", cluster.Nodes[0].LocalSocket), ("token", token)])
        {
            string[] records = [.. Enumerable.Range(0, Registered).SelectMany(i => (string[])[$"web/{way}/{i}", "up"])];
            AddKvctl(way, connection, (output, value) => output.Contains($"{value}\n", StringComparison.Ordinal), "watch", Prefix);
            AddKvctl(
                way, connection, (output, value) => output.EndsWith($"V={value}\n", StringComparison.Ordinal),
                "exec", "--env", Prefix, "--restart-on-change", "--yes", "--rolling", $"turn/{way}",
                "--", "sh", "-c", "echo V=${V:-missing}; exec sleep 999");
            AddKvctl(way, connection, IsRenewed($"lock/{way}"), "lock", $"lock/{way}", "--", "sleep", "999");
            AddKvctl(way, connection, IsRenewed($"job/{way}"), "run-once", $"job/{way}", "--every", "1h", "--", "sleep", "999");
            AddKvctl(
                way, connection, (_, _) => cluster.Operate("scan", $"web/{way}/", "--count", "--quorum").Out == $"{Registered}\n",
                ["register", .. records, "--", "sleep", "999"]);
            AddProvider(way, connection);
        }

        var secret = Convert.ToHexStringLower(ConnectionString.Parse(token).Credentials.Secret.Span);
        AddHttpWait(apiUrls, secret);
        AddEtcdWatch(etcdUrls, secret);
    }

    public List<RunningClient> All { get; } = [];

    public void Dispose()
    {
        _isDisposed = true;
        foreach (var client in _owned) client.Dispose();
    }

    /// <summary>Returns whether the remaining time of a lease has risen since the first call with a value.</summary>
    private Func<string, string, bool> IsRenewed(string name)
    {
        var remaining = new Dictionary<string, long>();
        return (_, value) =>
        {
            if (_cluster.Operate("leases", name, "--json") is not { ExitCode: 0, Out.Length: > 0 } lease) return false;
            var before = remaining.GetValueOrDefault(value, long.MaxValue);
            return (remaining[value] = lease.Json.GetProperty("remaining_ms").GetInt64()) > before;
        };
    }

    private void AddKvctl(string way, string connection, Func<string, string, bool> follows, params string[] words)
    {
        var process = BackgroundProcess.Kvctl(connection, words);
        _owned.Add(process);
        All.Add(new RunningClient(
            $"{words[0]} by {way}", value => process.IsRunning && follows(process.Out, value),
            () => process.IsRunning ? null : $"exit {process.End().ExitCode}", () => process.Out + process.Error));
    }

    /// <summary>A provider cannot end its host. It keeps its settings, and reports a problem.</summary>
    private void AddProvider(string way, string connection)
    {
        var log = new ConcurrentQueue<string>();
        var settings = (ConfigurationRoot)new ConfigurationBuilder().AddKvd(Prefix, connection, onProblem: log.Enqueue).Build();
        var provider = (KvdConfigurationProvider)settings.Providers.Single();
        _owned.Add(settings);
        _owned.Add(Microsoft.Extensions.Primitives.ChangeToken.OnChange(settings.GetReloadToken, () => log.Enqueue($"V={settings["V"] ?? "missing"}")));
        All.Add(new RunningClient(
            $"provider by {way}", value => settings["V"] == value && provider.Problem is null,
            () => provider.Problem is null ? null : "problem", () => string.Join('\n', log)));
    }

    private void AddHttpWait(string[] urls, string secret)
    {
        var http = new HttpClient { DefaultRequestHeaders = { Authorization = new("Bearer", secret) } };
        _owned.Add(http);
        AddLoop("HTTP wait by token", urls, async (url, take) =>
        {
            var wait = http.DefaultRequestHeaders.IfNoneMatch.Count > 0 ? "?wait=60s" : "";
            using var response = await http.GetAsync(new Uri($"{url}/v1/keys/{Key}{wait}"));
            if (response.StatusCode == HttpStatusCode.OK)
            {
                take(await response.Content.ReadAsStringAsync());
                http.DefaultRequestHeaders.IfNoneMatch.Clear();
                http.DefaultRequestHeaders.IfNoneMatch.Add(response.Headers.ETag!);
            }

            return (int)response.StatusCode is >= 400 and < 500 and var status ? $"status {status}" : null;
        });
    }

    /// <summary>It resumes after its last event, as etcd's clients do.</summary>
    private void AddEtcdWatch(string[] urls, string secret)
    {
        var next = 1L;
        AddLoop("etcd watch by token", urls, async (url, take) =>
        {
            using var etcd = new EtcdClient(url) { Timeout = TimeSpan.FromMinutes(10) };
            await etcd.LogInAsync("app", secret);
            var (stream, response) = await etcd.WatchAsync(EtcdClient.Watch("env/V", next));
            for (; !response.Canceled; response = await stream.NextAsync())
            {
                foreach (var change in response.Events)
                {
                    next = change.Kv.ModRevision + 1;
                    take(change.Kv.Value.ToStringUtf8());
                }
            }

            return response.CompactRevision > 0 ? "compacted" : null;
        });
    }

    /// <param name="attempt">Gets a node's URL and the receiver of values. Returns an error that ends the client, or null.</param>
    private void AddLoop(string name, string[] urls, Func<string, Action<string>, Task<string?>> attempt)
    {
        var values = new ConcurrentStack<string>();
        var turn = 0;
        var running = Task.Factory.StartNew(
            () => Eventually.Holds(Try, error => error is not null || _isDisposed, TimeSpan.MaxValue), TaskCreationOptions.LongRunning);
        All.Add(new RunningClient(
            name, value => values.FirstOrDefault() == value, () => running.IsCompleted ? running.Result : null, () => string.Join(' ', values)));

        string? Try()
        {
            try
            {
                return attempt(urls[turn++ % urls.Length], values.Push).GetAwaiter().GetResult();
            }
            catch (Exception failure) when (failure is HttpRequestException or RpcException or IOException)
            {
                return failure is RpcException { StatusCode: StatusCode.InvalidArgument } ? "authentication failed" : null;
            }
        }
    }
}
