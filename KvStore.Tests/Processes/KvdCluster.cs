using KvStore.Bench.Peers.Kvd;
using KvStore.Daemon.Config;
using KvStore.Protocol.Client;
using KvStore.Tests.Harness;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes;

/// <summary>A cluster of real nodes on loopback, in a temporary directory that is deleted with them.</summary>
internal sealed class KvdCluster : IDisposable
{
    /// <summary>The exit code of `kvctl cluster status` for a degraded cluster.</summary>
    private const int Degraded = 10;

    private const int Usage = 2;

    private readonly string _directory = Directory.CreateTempSubdirectory("kvd-test-").FullName;
    private readonly ClusterOptions _options;

    public KvdCluster(ClusterOptions options)
    {
        _options = options;
        Variables = options.HasFailover ? [] : KvdProcess.LongElectionTimeout.ToDictionary();
        foreach (var (name, value) in options.Variables) Variables[name] = value;
        Nodes = [.. Enumerable.Range(0, options.Nodes).Select(host => NewNode($"n{host + 1}", host, options.Program))];
        try
        {
            if (options.IsStatic) Configure();
            else Bootstrap();
        }
        catch (Exception failure)
        {
            // The caller gets no cluster that it could dispose of.
            Dispose();
            if (TestProcesses.CurrentTest is { IsSuite: true } fixture)
                throw new AssertionException(Evidence.Save(fixture) + failure.Message, failure);
            throw;
        }
    }

    public List<KvdProcess> Nodes { get; }

    /// <summary>The environment of the processes that start from now on.</summary>
    public Dictionary<string, string> Variables { get; }

    /// <summary>The secret file of a static cluster.</summary>
    public string SecretPath => PathOf("cluster.secret");

    public string Endpoints => string.Join(',', Nodes.Select(n => n.Endpoint));

    /// <summary>Waits until every partition has a primary, though a node may be missing.</summary>
    public void WaitForPrimaries() => Eventually.Holds(Status, IsLed);

    /// <summary>Waits until the status says that every partition has a primary and all nodes are up.</summary>
    public void WaitUntilWritable() => Eventually.Holds(Status, IsWritable);

    /// <inheritdoc cref="Primaries.AreBalanced"/>
    private async Task<bool> IsBalancedAsync()
    {
        await using var client = await KvClient.ConnectAsync(Nodes[0].LocalSocket);
        return Primaries.AreBalanced(await client.Admin.TopologyAsync());
    }

    public Task WaitForBalanceAsync() => Eventually.HoldsAsync(IsBalancedAsync);

    /// <summary>Forms a cluster as an operator does: the first node bootstraps it, and the others join.</summary>
    /// <param name="sockets">The local sockets of running nodes.</param>
    /// <param name="options">The options of `cluster init`.</param>
    public static void Form(IReadOnlyList<string> sockets, int partitions, params string[] options)
    {
        var bootstrapped = Retry(sockets[0], ["cluster", "init", "--size", $"{sockets.Count}", "--partitions", $"{partitions}", "--json", .. options]);
        var invitation = bootstrapped.Json.GetProperty("invitation").GetString()!;
        foreach (var socket in sockets.Skip(1)) Join(socket, invitation);
    }

    /// <summary>Starts another node, which joins. It gets its share of the data later, when all other nodes are up.</summary>
    public void Add(string name)
    {
        var node = NewNode(name, Nodes.Count, KvdBinary.Path);
        Nodes.Add(node);
        node.Start();
        var invitation = Retry(Nodes[0].LocalSocket, "cluster", "invite", "--json").Json.GetProperty("invitation").GetString()!;
        Join(node.LocalSocket, invitation, "--detach");
    }

    /// <summary>Has a node acknowledge a fast write while no other node runs. Afterwards that node is down, and the others run.</summary>
    public void PutAlone(KvdProcess node, string key, string value)
    {
        var others = Nodes.Where(other => other != node).ToList();
        foreach (var other in others) other.Kill();
        Eventually.Holds(() => Kvctl.Run(node.Endpoint, "put", key, value, "--fast"), put => put.ExitCode == 0);
        node.Kill();
        KvdProcess.Start(others);
        WaitForPrimaries();
    }

    public static void WaitUntilSafeToStop(KvdProcess node) =>
        Eventually.Holds(() => Kvctl.Run(node.LocalSocket, "node", "safe-to-stop", node.Name), safety => safety.ExitCode == 0);

    /// <summary>Restarts a node with another program, as the manual describes it.</summary>
    public void Restart(KvdProcess node, string program)
    {
        WaitUntilSafeToStop(node);
        node.Stop().ShouldBe(0);
        node.Program = program;
        node.Start();
    }

    public string PathOf(string file) => Path.Combine(_directory, file);

    /// <summary>Saves the output of `kvctl cluster new-secret`, and returns the path.</summary>
    public string NewSecret(string file)
    {
        File.WriteAllText(PathOf(file), Done("cluster", "new-secret").Out);
        File.SetUnixFileMode(PathOf(file), UnixFileMode.UserRead | UnixFileMode.UserWrite);
        return PathOf(file);
    }

    /// <summary>Starts the listed nodes of a static cluster, and waits until it is healthy.</summary>
    public KvdCluster Start()
    {
        KvdProcess.Start(Nodes.Take(3));
        Done("cluster", "status", "--wait", "90s");
        return this;
    }

    /// <summary>Kills the listed nodes, and deletes their data.</summary>
    public void Destroy()
    {
        foreach (var node in Nodes.Take(3)) node.Kill();
        foreach (var node in Nodes.Take(3)) Directory.Delete(node.DataDirectory, recursive: true);
    }

    /// <summary>Runs kvctl as root on the first host would.</summary>
    public ProcessResult Operate(params string[] words) => Kvctl.Run(Nodes[0].LocalSocket, words);

    /// <summary>The same for a command that must succeed.</summary>
    public ProcessResult Done(params string[] words)
    {
        var result = Operate(words);
        result.ExitCode.ShouldBe(0, $"kvctl {string.Join(' ', words)}: {result}");
        return result;
    }

    /// <summary>The same, repeated until it succeeds.</summary>
    public ProcessResult DoneEventually(params string[] words) => Retry(Nodes[0].LocalSocket, words);

    /// <summary>Writes a first record, and retries until that succeeds.</summary>
    public KvdCluster With(string key, string value)
    {
        DoneEventually("put", key, value);
        return this;
    }

    public string OutputOf(params string[] words) => Done(words).Out.Trim();

    /// <summary>Creates a token for the prefix NAME/ or another one, and returns its connection string when every node knows it.</summary>
    public string TokenFor(string name, string? prefix = null)
    {
        prefix ??= $"{name}/";
        var connection = OutputOf("token", "create", name, "--prefix", prefix);
        foreach (var node in Nodes)
            Eventually.Holds(() => Kvctl.Run(node.LocalSocket, "token", "list"), list => list.Out.Contains(prefix, StringComparison.Ordinal));
        return connection;
    }

    public KvdProcess this[string name] => Nodes.Single(n => n.Name == name);

    public void Dispose()
    {
        foreach (var node in Nodes) node.KeepStatus();
        SupervisedAttribute.ReportFailedSetUp();
        foreach (var node in Nodes) node.Dispose();
        Directory.Delete(_directory, true);
    }

    private KvdProcess NewNode(string name, int host, string program) => new(name, DirectoryOf(host), Variables)
    {
        Address = _options.Hosts?.AddressOf(host) ?? "127.0.0.1",
        CommandPrefix = _options.Hosts?.CommandPrefix(host) ?? [],
        Program = program,
        HasRealSizes = _options.HasRealSizes,
        ApiPort = _options.HasApi ? KvdBinary.FreePort() : null,
        EtcdPort = _options.HasEtcd ? KvdBinary.FreePort() : null,
    };

    private string DirectoryOf(int host) => _options.Hosts?.DirectoryOf(host) ?? _directory;

    private void Bootstrap()
    {
        KvdProcess.Start(Nodes);
        Form([.. Nodes.Select(node => node.LocalSocket)], _options.Partitions, _options.IsSecured ? ["--secured"] : []);
        WaitUntilWritable();
    }

    private void Configure()
    {
        Variables[Settings.Members.EnvironmentVariable] = string.Join(", ", Nodes.Take(3).Select(node => node.Endpoint));
        Variables[Settings.SecretFile.EnvironmentVariable] = NewSecret(SecretPath);
        Variables[Settings.Partitions.EnvironmentVariable] = $"{_options.Partitions}";
    }

    private ProcessResult Status() =>
        Kvctl.Run(_options.IsSecured || _options.IsStatic ? Nodes[0].LocalSocket : Endpoints, "cluster", "status", "--json");

    private static ProcessResult Retry(string socket, params string[] arguments) => Retry(() => socket, arguments);

    /// <summary>Repeats a command until it succeeds.</summary>
    /// <param name="endpoints">Returns the endpoints for each attempt.</param>
    public static ProcessResult Retry(Func<string> endpoints, params string[] arguments) =>
        Retry(() => Kvctl.Run(endpoints(), arguments));

    /// <summary>Repeats `cluster join` until it succeeds.</summary>
    public static ProcessResult Join(string socket, string invitation, params string[] options) =>
        Retry(() => Kvctl.Join(socket, invitation, options));

    private static ProcessResult Retry(Func<ProcessResult> run)
    {
        var result = Eventually.Holds(run, r => r.ExitCode is 0 or Usage);
        return result.ExitCode == 0 ? result : throw new AssertionException($"usage error: {result}");
    }

    /// <summary>Whether a JSON status says that every partition has a primary and all nodes are up. They may be slow on a busy machine.</summary>
    public static bool IsWritable(ProcessResult status) =>
        IsLed(status) && status.Json.GetProperty("nodes").EnumerateArray().All(node => node.GetProperty("state").GetString() is "up" or "balancing" or "slow");

    private static bool IsLed(ProcessResult status) => status.ExitCode is 0 or Degraded && WithoutPrimary(status) == 0;

    private static int? WithoutPrimary(ProcessResult status) =>
        status.Out.StartsWith('{') && status.Json.TryGetProperty("without_primary", out var count) ? count.GetInt32() : null;
}
