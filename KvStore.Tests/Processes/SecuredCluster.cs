using Shouldly;

namespace KvStore.Tests.Processes;

/// <summary>Three processes on this host that form a cluster through their sockets.</summary>
internal sealed class SecuredCluster : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kvd-test-").FullName;

    public SecuredCluster(params string[] options)
    {
        Nodes = [.. Enumerable.Range(1, 3).Select(i => new KvdProcess($"n{i}", _directory, new Dictionary<string, string>()))];
        foreach (var node in Nodes) node.Start();
        KvdCluster.Form([.. Nodes.Select(node => node.LocalSocket)], 16, options);
        KvdCluster.Within(60, () => Operate("put", "shop/1", "book"), put => put.ExitCode == 0);
    }

    public List<KvdProcess> Nodes { get; }

    public string PathOf(string file) => Path.Combine(_directory, file);

    /// <summary>Runs kvctl as root on the first host would.</summary>
    public CtlResult Operate(params string[] words) => Kvctl.Run(Nodes[0].LocalSocket, words);

    /// <summary>Returns the connection string that the command prints.</summary>
    public string LineOf(params string[] words)
    {
        var created = Operate(words);
        created.ExitCode.ShouldBe(0, created.ToString());
        return created.Out.Trim();
    }

    /// <summary>Creates a token for the prefix NAME/, and returns its connection string when every node knows it.</summary>
    public string TokenFor(string name)
    {
        var connection = LineOf("token", "create", name, "--prefix", $"{name}/");
        foreach (var node in Nodes)
            KvdCluster.Within(60, () => Kvctl.Run(node.LocalSocket, "token", "list"), list => list.Out.Contains($"{name}/", StringComparison.Ordinal));
        return connection;
    }

    public void Dispose()
    {
        foreach (var node in Nodes) node.Dispose();
        Directory.Delete(_directory, true);
    }
}
