using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Releases;
using KvStore.Tests.Tidy;
using NUnit.Framework;

namespace KvStore.Tests.Processes.Clients;

/// <summary>Pages, expiries, conditional puts, JSON values and the results of a batch, in Python and Node.</summary>
[Slow]
[Parallelizable]
internal sealed class ClientCallTests
{
    private const string Here = "KvStore.Tests/Processes/Clients";

    [SetUp]
    public void NeedInterpreters()
    {
        if (!SystemTool.Exists("python3") || !SystemTool.Exists("node"))
            Assert.Ignore("python3 or node is not installed");
    }

    [Test]
    public void All_calls_work()
    {
        using var cluster = new KvdCluster(ClusterOptions.Api);
        RunBoth("new", cluster.Nodes[0]);
    }

    [Test]
    public void During_an_upgrade_only_the_calls_of_the_new_level_fail_and_change_nothing()
    {
        using var cluster = new KvdCluster(ClusterOptions.Api with { Program = new ReleaseBuild().Program });
        cluster.Restart(cluster.Nodes[0], KvdBinary.Path);
        cluster.WaitUntilWritable();
        foreach (var node in cluster.Nodes.Take(2)) RunBoth("old", node);
    }

    private static void RunBoth(string level, KvdProcess node)
    {
        foreach (var (language, file) in ((string, string)[])[("python3", "calls.py"), ("node", "calls.mjs")])
        {
            new ProcessRunner("env",
            [
                "PYTHONPATH=packaging/clients", "PYTHONDONTWRITEBYTECODE=1", "timeout", "300",
                language, $"{Here}/{file}", level, $"{node.Name}/", $"http://127.0.0.1:{node.ApiPort}",
            ])
            { Directory = SourceFiles.Root }.Output();
        }
    }
}
