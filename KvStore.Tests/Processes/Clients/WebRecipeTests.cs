using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Clients;

/// <summary>The recipes of docs/reference/web-recipes.md, as printed, in the real frameworks.</summary>
[Slow]
[NonParallelizable] // A request of a recipe has the client's default timeout, which must cover an election.
internal sealed class WebRecipeTests
{
    [TestCase("express", "express/node_modules/express-session/index.js")]
    [TestCase("django", "django-admin/bin/django-admin")]
    public void Sessions_outlast_the_loss_of_each_node_but_no_logout_and_a_limit_says_when_to_retry(
        string framework, string installed)
    {
        var tools = $"{SourceFiles.Root}/out/tools";
        if (!File.Exists($"{tools}/{installed}")) Assert.Ignore($"'./build.sh test --slow' installs {framework}");
        using var cluster = new KvdCluster(ClusterOptions.Failover with { IsSecured = true });
        using var visitor = new BackgroundProcess(
            $"KVCTL_ENDPOINTS={cluster.TokenFor("shop")}", $"PYTHONPATH={SourceFiles.Root}/packaging/clients",
            "PYTHONDONTWRITEBYTECODE=1", "python3", $"{SourceFiles.Root}/KvStore.Tests/Processes/Clients/web.py",
            framework, tools);

        foreach (var (round, node) in cluster.Nodes.Index())
        {
            visitor.Prints($"ready {round}\n");
            KvdCluster.WaitUntilSafeToStop(node);
            node.Kill();
            visitor.Type("\n");
            visitor.Prints($"done {round}\n");
            node.Start();
        }

        var result = visitor.End();
        result.ExitCode.ShouldBe(0, result.ToString());
    }
}
