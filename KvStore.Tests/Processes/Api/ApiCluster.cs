using KvStore.Protocol.Client;
using Shouldly;

namespace KvStore.Tests.Processes.Api;

/// <summary>Three processes with the HTTP API.</summary>
internal sealed class ApiCluster : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kvd-test-").FullName;

    public ApiCluster(bool isSecured, IReadOnlyDictionary<string, string>? environment = null)
    {
        Nodes = [.. Enumerable.Range(1, 3).Select(i => new KvdProcess($"n{i}", _directory, environment ?? KvdCluster.PatientNodes))];
        Ports = [.. Nodes.Select(_ => KvdBinary.FreePort())];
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

    public void Start(int node) => Nodes[node].Start("--api", $"127.0.0.1:{Ports[node]}");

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
