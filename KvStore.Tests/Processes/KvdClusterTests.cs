using System.Text;
using KvStore.Tests.Chaos.Nodes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes;

[TestFixture]
[Parallelizable]
internal sealed class KvdClusterTests
{
    [Test]
    public void A_cluster_that_cannot_be_set_up_leaves_no_process_behind()
    {
        var mark = Guid.NewGuid().ToString("N");
        var options = new ClusterOptions { Partitions = 17, Variables = new Dictionary<string, string> { ["MARK"] = mark } };
        Should.Throw<AssertionException>(() => new KvdCluster(options)).Message.ShouldContain("usage error");
        Directory.EnumerateDirectories("/proc").Where(process => EnvironmentOf(process).Contains(mark, StringComparison.Ordinal)).ShouldBeEmpty();
    }

    [Test]
    public void The_nodes_have_different_numbers_of_event_loops() =>
        SharedCluster.Open.Nodes.Select(node => new ProcessRunner("sh", "-c", HostSize.CountLoops($"{node.Id}")).Output().Trim())
            .ShouldBe(["4", "1", "16"]);

    private static string EnvironmentOf(string process)
    {
        try
        {
            return File.ReadAllText(Path.Combine(process, "environ"), Encoding.Latin1);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return "";
        }
    }
}
