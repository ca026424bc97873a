using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Client;
using KvStore.Tests.Processes.Etcd;
using Shouldly;

namespace KvStore.Tests.Processes.Api;

/// <summary>Three processes with the HTTP API, and perhaps the etcd listener.</summary>
internal sealed class ApiCluster : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kvd-test-").FullName;

    public ApiCluster(bool isSecured, IReadOnlyDictionary<string, string>? environment = null, bool hasEtcd = false)
    {
        Nodes = [.. Enumerable.Range(1, 3).Select(i => new KvdProcess($"n{i}", _directory, environment ?? KvdCluster.PatientNodes))];
        Ports = [.. Nodes.Select(_ => KvdBinary.FreePort())];
        EtcdPorts = hasEtcd ? [.. Nodes.Select(_ => KvdBinary.FreePort())] : null;
        try
        {
            for (var i = 0; i < Nodes.Length; i++) Start(i);
            KvdCluster.Form([.. Nodes.Select(node => node.LocalSocket)], 16, isSecured ? ["--secured"] : []);
            KvdCluster.Within(60, () => Kvctl.Run(Nodes[0].LocalSocket, "cluster", "status", "--json"), KvdCluster.IsWritable);
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public KvdProcess[] Nodes { get; }

    public int[] Ports { get; }

    public int[]? EtcdPorts { get; }

    public void Start(int node) =>
        Nodes[node].Start(["--api", $"127.0.0.1:{Ports[node]}", .. EtcdPorts is null ? [] : (string[])["--etcd", $"127.0.0.1:{EtcdPorts[node]}"]]);

    public string EtcdUrl(int node, string scheme = "http") => $"{scheme}://127.0.0.1:{EtcdPorts![node]}";

    public EtcdClient Etcd(int node = 0) => new(EtcdUrl(node));

    /// <summary>Runs a script of the docs as on the host of the first node, and returns its output.</summary>
    public string RunAsOperator(string directory, string script)
    {
        var host = $$"""sudo() { "$@"; }; kvctl() { command kvctl --endpoints '{{Nodes[0].LocalSocket}}' "$@"; }; cd '{{directory}}'""";
        using var shell = new BackgroundProcess("bash", "-eo", "pipefail", "-c", $"{host}\n{script}");
        var result = shell.End();
        result.ExitCode.ShouldBe(0, result.ToString());
        return result.Out.Trim();
    }

    /// <summary>Returns the node that is the primary of etcd's keys.</summary>
    public async Task<int> EtcdPrimaryAsync(string? token = null)
    {
        var node = -1;
        await Eventually.HoldsAsync(async () =>
        {
            using var etcd = Etcd(node = (node + 1) % Nodes.Length);
            etcd.Token = token;
            var status = etcd.CallAsync<StatusResponse>("Maintenance/Status", new EmptyRequest());
            return await EtcdClient.SucceedsAsync(status) && (await status).Leader == (await status).Header.MemberId;
        });
        return node;
    }

    /// <summary>Runs kvctl as root on the first host would, and returns what it prints.</summary>
    public string Operate(params string[] words)
    {
        var result = Kvctl.Run(Nodes[0].LocalSocket, words);
        result.ExitCode.ShouldBe(0, result.ToString());
        return result.Out.Trim();
    }

    /// <summary>Creates a token, and returns its secret.</summary>
    public string Secret(params string[] words) =>
        Convert.ToHexStringLower(ConnectionString.Parse(Operate(["token", "create", .. words])).Credentials.Secret.Span);

    public ApiClient Client(int node = 0, string? secret = null) => new($"http://127.0.0.1:{Ports[node]}", secret);

    /// <summary>Returns when some node holds the poll of a watch, or when none does.</summary>
    public Task AwaitWatchersAsync(bool any) => Eventually.HoldsAsync(async () =>
        (await Task.WhenAll(Nodes.Where(node => node.IsRunning).Select(node => node.MetricAsync("kvd_watchers")))).Sum() > 0 == any);

    public void Dispose()
    {
        foreach (var node in Nodes) node.Dispose();
        Directory.Delete(_directory, true);
    }
}
