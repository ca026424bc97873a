using System.Diagnostics;
using System.Runtime.ExceptionServices;
using KvStore.Daemon.Config;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes;

/// <summary>A cluster of real nodes on loopback, in a temporary directory that is deleted with them.</summary>
internal sealed class KvdCluster : IDisposable
{
    /// <summary>
    /// A long election timeout, for tests in which no node dies. A busy machine may starve a node for a second, and an election would fail writes.
    /// </summary>
    public static readonly IReadOnlyDictionary<string, string> PatientNodes = new Dictionary<string, string> { ["KVD_REPLICATION__TIMEOUT"] = "10s" };

    /// <summary>The exit code of `kvctl cluster status` for a degraded cluster.</summary>
    private const int Degraded = 10;

    private const int Usage = 2;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private volatile bool _failing;
    private readonly string? _fixture = TestContext.CurrentContext.Test.ClassName;
    private readonly string _directory = Directory.CreateTempSubdirectory("kvd-test-").FullName;
    private readonly ClusterOptions _options;

    public KvdCluster(int partitions)
        : this(new ClusterOptions { Partitions = partitions })
    {
    }

    public KvdCluster(IReadOnlyDictionary<string, string> variables, int partitions)
        : this(new ClusterOptions { Variables = variables, Partitions = partitions })
    {
    }

    public KvdCluster(ClusterOptions options)
    {
        _options = options;
        AppDomain.CurrentDomain.FirstChanceException += OnThrown;
        Variables = options.Variables?.ToDictionary() ?? [];
        Nodes = [.. Enumerable.Range(1, options.Nodes).Select(number => NewNode($"n{number}", options.Program))];
        try
        {
            if (options.IsStatic) Configure();
            else Bootstrap();
        }
        catch
        {
            // The caller gets no cluster that it could dispose of.
            Dispose();
            throw;
        }
    }

    public List<KvdProcess> Nodes { get; }

    /// <summary>The environment of the processes that start from now on.</summary>
    public Dictionary<string, string> Variables { get; }

    /// <summary>The secret file of a static cluster.</summary>
    public string SecretPath => PathOf("cluster.secret");

    public string Endpoints => string.Join(',', Nodes.Select(n => n.Endpoint));

    /// <summary>Repeats until the result satisfies the condition. A failure shows the last result.</summary>
    public static T Within<T>(int seconds, Func<T> attempt, Func<T, bool> condition)
    {
        var stopwatch = Stopwatch.StartNew();
        foreach (var result in Eventually.Poll(attempt))
        {
            if (condition(result)) return result;
            if (stopwatch.Elapsed.TotalSeconds >= seconds)
                throw new AssertionException($"not within {seconds} s\n{KvdProcess.DescribeAll()}the last result: {result}");
        }

        throw new UnreachableException();
    }

    /// <summary>Waits until every partition has a primary, though a node may be missing.</summary>
    public void WaitUntilLed() => Until(Status, IsLed);

    /// <summary>Waits until the status says that every partition has a primary and all nodes are up.</summary>
    public void WaitUntilWritable() => Until(Status, IsWritable);

    /// <summary>Forms a cluster as an operator does: the first node bootstraps it, and the others join.</summary>
    /// <param name="sockets">The local sockets of running nodes.</param>
    /// <param name="options">The options of `cluster init`.</param>
    public static void Form(IReadOnlyList<string> sockets, int partitions, params string[] options)
    {
        var bootstrapped = Retry(sockets[0], ["cluster", "init", "--size", $"{sockets.Count}", "--partitions", $"{partitions}", "--json", .. options]);
        var invitation = bootstrapped.Json.GetProperty("invitation").GetString()!;
        foreach (var socket in sockets.Skip(1)) Retry(socket, "cluster", "join", invitation);
    }

    /// <summary>Starts another node, which joins. It gets its share of the data later, when all other nodes are up.</summary>
    public void Add(string name)
    {
        var node = NewNode(name, KvdBinary.Path);
        Nodes.Add(node);
        node.Start();
        var invitation = Retry(Nodes[0].LocalSocket, "cluster", "invite", "--json").Json.GetProperty("invitation").GetString()!;
        Retry(node.LocalSocket, "cluster", "join", invitation, "--detach");
    }

    /// <summary>Has a node acknowledge a fast write while no other node runs. Afterwards that node is down, and the others run.</summary>
    public void PutAlone(KvdProcess node, string key, string value)
    {
        var others = Nodes.Where(other => other != node).ToList();
        foreach (var other in others) other.Kill();
        Within(30, () => Kvctl.Run(node.Endpoint, "put", key, value, "--fast"), put => put.ExitCode == 0);
        node.Kill();
        foreach (var other in others) other.Start();
        WaitUntilLed();
    }

    /// <summary>Restarts a node with another program, as the manual describes it.</summary>
    public void Restart(KvdProcess node, string program)
    {
        // A node that is still down is safe to stop, too. But SIGTERM would end its process before that has a handler, with status 143.
        Within(60, () => Kvctl.Run(node.LocalSocket, "cluster", "members"), members => members.ExitCode == 0);
        Within(60, () => Kvctl.Run(node.LocalSocket, "node", "safe-to-stop", node.Name), safety => safety.ExitCode == 0);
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
        foreach (var node in Nodes.Take(3)) node.Start();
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
        result.ExitCode.ShouldBe(0, $"{result}\n{KvdProcess.DescribeAll()}");
        return result;
    }

    /// <summary>Writes a first record.</summary>
    public KvdCluster With(string key, string value)
    {
        Retry(Nodes[0].LocalSocket, "put", key, value);
        return this;
    }

    public string OutputOf(params string[] words) => Done(words).Out.Trim();

    /// <summary>Creates a token for the prefix NAME/, and returns its connection string when every node knows it.</summary>
    public string TokenFor(string name)
    {
        var connection = OutputOf("token", "create", name, "--prefix", $"{name}/");
        foreach (var node in Nodes)
            KvdCluster.Within(60, () => Kvctl.Run(node.LocalSocket, "token", "list"), list => list.Out.Contains($"{name}/", StringComparison.Ordinal));
        return connection;
    }

    public KvdProcess this[string name] => Nodes.Single(n => n.Name == name);

    public void Dispose()
    {
        AppDomain.CurrentDomain.FirstChanceException -= OnThrown;
        if (_failing)
            foreach (var node in Nodes) TestContext.Out.WriteLine($"--- {node.Name}\n{node.Log}");
        foreach (var node in Nodes) node.Dispose();
        Directory.Delete(_directory, true);
    }

    private KvdProcess NewNode(string name, string program) => new(name, _directory, Variables)
    {
        Program = program,
        ApiPort = _options.HasApi ? KvdBinary.FreePort() : null,
        EtcdPort = _options.HasEtcd ? KvdBinary.FreePort() : null,
    };

    private void Bootstrap()
    {
        foreach (var node in Nodes) node.Start();
        Form([.. Nodes.Select(node => node.LocalSocket)], _options.Partitions, _options.IsSecured ? ["--secured"] : []);
        WaitUntilWritable();
    }

    private void Configure()
    {
        Variables[Settings.Members.EnvironmentVariable] = string.Join(", ", Nodes.Take(3).Select(node => node.Endpoint));
        Variables[Settings.SecretFile.EnvironmentVariable] = NewSecret(SecretPath);
        Variables[Settings.Partitions.EnvironmentVariable] = $"{_options.Partitions}";
        Variables[Settings.WalSegment.EnvironmentVariable] = "4MiB";
    }

    private ProcessResult Status() =>
        Kvctl.Run(_options.IsSecured || _options.IsStatic ? Nodes[0].LocalSocket : Endpoints, "cluster", "status", "--json");

    private static ProcessResult Retry(string socket, params string[] order) => Retry(() => socket, order);

    /// <summary>Repeats a command until it succeeds.</summary>
    /// <param name="endpoints">Returns the endpoints for each attempt.</param>
    public static ProcessResult Retry(Func<string> endpoints, params string[] order)
    {
        var result = Within(60, () => Kvctl.Run(endpoints(), order), r => r.ExitCode is 0 or Usage);
        return result.ExitCode == 0 ? result : throw new AssertionException($"refused for good: {result}");
    }

    /// <summary>
    /// Notes a failed assertion, so that <see cref="Dispose"/> prints the logs: NUnit knows the result of a test only after its `using` has ended.
    /// The event is process-wide, so it also reports the failures of fixtures that run in parallel.
    /// </summary>
    private void OnThrown(object? sender, FirstChanceExceptionEventArgs e)
    {
        if (e.Exception is AssertionException or ShouldAssertException && TestContext.CurrentContext.Test.ClassName == _fixture) _failing = true;
    }

    /// <summary>
    /// Repeats until the result satisfies the condition, for as long as the nodes make progress, because a busy machine can delay them for any time.
    /// Fails when no node has logged anything, and no partition has gained or lost its primary, for <see cref="Timeout"/>.
    /// </summary>
    private void Until(Func<ProcessResult> attempt, Func<ProcessResult, bool> condition)
    {
        var before = "";
        var still = Stopwatch.StartNew();
        foreach (var result in Eventually.Poll(attempt))
        {
            if (condition(result)) return;
            if (result.ExitCode == Usage) throw new AssertionException($"refused for good: {result}");
            var now = $"{result.ExitCode} {WithoutPrimary(result)} {string.Join(' ', Nodes.Select(n => $"{n.IsRunning} {n.Log.Length}"))}";
            if (now != before) still.Restart();
            before = now;
            if (still.Elapsed > Timeout)
                throw new AssertionException($"nothing has changed for {Timeout.TotalSeconds} s\n{KvdProcess.DescribeAll()}the last result: {result}");
        }
    }

    /// <summary>Whether a JSON status says that every partition has a primary and all nodes are up. They may be slow on a busy machine.</summary>
    public static bool IsWritable(ProcessResult status) =>
        IsLed(status) && status.Json.GetProperty("nodes").EnumerateArray().All(node => node.GetProperty("state").GetString() is "up" or "balancing" or "slow");

    private static bool IsLed(ProcessResult status) => status.ExitCode is 0 or Degraded && WithoutPrimary(status) == 0;

    private static int? WithoutPrimary(ProcessResult status) =>
        status.Out.StartsWith('{') && status.Json.TryGetProperty("without_primary", out var count) ? count.GetInt32() : null;
}
