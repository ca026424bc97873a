using System.Text.Json;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Cluster.Documents;
using KvStore.Daemon.Membership.Legacy;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.Processes;
using KvStore.Tests.Processes.Tools;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>`cluster init --nodes`, as scripts for the first release use it.</summary>
[TestFixture]
[FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
[Parallelizable]
internal sealed class InitWithNodesTests : IDisposable
{
    private const string Id = "0123456789abcdef0123456789abcdef";

    private readonly string _directory = Directory.CreateTempSubdirectory("kvd-test-").FullName;
    private readonly List<KvdProcess> _nodes = [];

    [Test]
    public void It_forms_the_cluster_with_the_nodes_in_their_order()
    {
        var (a, b, c) = (Start("a"), Start("b"), Start("c"));
        var nodes = $"{c.Endpoint},{a.Endpoint},{b.Endpoint}";

        // A failed attempt leaves the reachable nodes free.
        var missing = Init($"{c.Endpoint},{a.Endpoint},127.0.0.1:{KvdBinary.FreePort()}");
        (missing.ExitCode, missing.Json.GetProperty("error").GetString()).ShouldBe((5, "unavailable"));

        var formed = Init(nodes, "--cluster-id", Id, "--partitions", "16");
        formed.ExitCode.ShouldBe(0, formed.ToString());
        JsonSchemaCheck.Errors(JsonElement.Parse(Schemas.Find(InitDocument.Schema)!), formed.Json).ShouldBeEmpty();
        (formed.Json.GetProperty("state").GetString(), formed.Json.GetProperty("cluster_id").GetString(), formed.Json.GetProperty("partitions").GetInt32())
            .ShouldBe(("committed", Id, 16));
        formed.Json.GetProperty("nodes").EnumerateArray().Select(node => $"{node.GetProperty("id")} {node.GetProperty("name")} {node.GetProperty("address")}")
            .ShouldBe([$"1 c {c.Endpoint}", $"2 a {a.Endpoint}", $"3 b {b.Endpoint}"]);
        Kvctl.Run(b.Endpoint, "put", "key", "value", "--strong", "--timeout", "30s").ExitCode.ShouldBe(0);

        Init(nodes, "--cluster-id", Id, "--partitions", "16").ShouldBe(formed, "the same id resumes");
        foreach (var again in (ProcessResult[])[Init(nodes), Init(nodes, "--abort"), Init(nodes, "--abort", "--cluster-id", Id)])
            (again.ExitCode, again.Json.GetProperty("error").GetString()).ShouldBe((5, "already_initialized"));
    }

    [Test]
    public void Abort_frees_nodes_that_wait_and_the_default_is_256_partitions()
    {
        var (a, b, c) = (Start("a"), Start("b"), Start("c"));
        var nodes = $"{a.Endpoint},{b.Endpoint},{c.Endpoint}";
        var invitation = KvdCluster.Retry(() => a.LocalSocket, "cluster", "init", "--json").Json.GetProperty("invitation").GetString()!;
        KvdCluster.Retry(() => b.LocalSocket, "cluster", "join", invitation);

        Init(nodes, "--abort").Json.GetProperty("state").GetString().ShouldBe("aborted");
        Directory.GetFiles(_directory, "cluster*", SearchOption.AllDirectories).ShouldBeEmpty();
        Init(nodes).Json.GetProperty("partitions").GetInt32().ShouldBe(256);
    }

    [Test]
    public void A_node_that_waits_for_a_secured_cluster_cannot_be_taken_over()
    {
        var (a, b, c) = (Start("a"), Start("b"), Start("c"));
        var invitation = KvdCluster.Retry(() => b.LocalSocket, "cluster", "init", "--secured", "--json").Json.GetProperty("invitation").GetString()!;
        foreach (var nodes in (string[])[$"{a.Endpoint},{b.Endpoint},{c.Endpoint}", $"{b.Endpoint},{a.Endpoint},{c.Endpoint}"])
        {
            Init(nodes).Out.ShouldContain("b waits for a secured cluster");
            Init(nodes, "--abort").Out.ShouldContain("b waits for a secured cluster");
        }

        KvdCluster.Retry(() => b.LocalSocket, "cluster", "init", "--secured", "--json").Json.GetProperty("invitation").GetString().ShouldBe(invitation);
        Init($"{a.Endpoint},localhost:{a.Port},{c.Endpoint}").Out.ShouldContain("the same node");
    }

    [Test]
    public void A_node_that_other_hosts_reach_refuses()
    {
        LegacyBootstrapSteps.RequireMayBeOpen(Config("127.0.0.1:7400", insecure: false));
        LegacyBootstrapSteps.RequireMayBeOpen(Config("0.0.0.0:7400", insecure: true));
        Should.Throw<KvException>(() => LegacyBootstrapSteps.RequireMayBeOpen(Config("0.0.0.0:7400", insecure: false))).Code.ShouldBe(KvError.Unauthorized);

        static KvdConfig Config(string listen, bool insecure) => KvdConfig.Load(new ConfigSources
        {
            File = "/dev/null",
            Environment = new Dictionary<string, string>
            {
                [Settings.Listen.EnvironmentVariable] = listen,
                [Settings.Insecure.EnvironmentVariable] = insecure ? "true" : "false",
            },
        });
    }

    [TestCase("--abort", "--abort needs --nodes")]
    [TestCase("--nodes 127.0.0.1:1,127.0.0.1:2", "not 2")]
    [TestCase("--nodes 127.0.0.1:1,127.0.0.1:2,127.0.0.1:1", "listed twice")]
    [TestCase("--nodes 127.0.0.1:1,127.0.0.1:2,127.0.0.1:3 --secured", "cannot be used together")]
    [TestCase("--nodes 127.0.0.1:1,127.0.0.1:2,127.0.0.1:3 --cluster-id 12", "32 hexadecimal digits")]
    public void Wrong_options_are_refused(string options, string reason)
    {
        var result = Kvctl.Run(Path.Combine(_directory, "no.sock"), ["cluster", "init", .. options.Split(' ')]);
        result.ExitCode.ShouldBe(2);
        result.Error.ShouldContain(reason);
    }

    [TestCase("cluster init --help")]
    [TestCase("help --man")]
    [TestCase("completion bash")]
    public void The_options_are_hidden(string command) =>
        StorageCommandTests.Kvd(["ctl", .. command.Split(' ')]).Out.Replace("\\", "").ShouldSatisfyAllConditions(
        text => text.ShouldContain("--secured"), text => text.ShouldNotContain("--cluster-id"), text => text.ShouldNotContain("--abort"));

    public void Dispose()
    {
        foreach (var node in _nodes) node.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    private static ProcessResult Init(string nodes, params string[] options) =>
        StorageCommandTests.Kvd(["ctl", "cluster", "init", "--nodes", nodes, "--json", "--timeout", "60s", .. options]);

    private KvdProcess Start(string name)
    {
        var node = new KvdProcess(name, _directory, KvdProcess.LongElectionTimeout);
        _nodes.Add(node);
        node.Start();
        return node;
    }
}
