using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Manual;

public sealed class ClientExampleTests
{
    [Test]
    public async Task The_examples_do_what_the_manual_says()
    {
        using var cluster = new SecuredCluster("--secured");
        using var output = new StringWriter();
        var examples = new ClientExamples(output);

        // The first program has no token, as on a development cluster.
        cluster.LineOf("token", "create", "anybody");
        var shop = cluster.LineOf("token", "create", "shop", "--prefix", "shop/");
        foreach (var node in cluster.Nodes)
            KvdCluster.Within(60, () => Kvctl.Run(node.LocalSocket, "token", "list"), list => list.Out.Contains("shop/", StringComparison.Ordinal));

        await examples.GettingStarted([cluster.Nodes[0].Endpoint]);
        await examples.UseTheClient(shop);

        output.ToString().ShouldBe("Ada\nshop/1\nshop/session\nshop/stock\nshop/{cart7}/book\nPut shop/web/a\n");
        cluster.Operate("get", "shop/stock", "shop/order/7", "shop/visits", "shop/{report}/runs").Out.ShouldBe("9\npaid\n1\n1\n");
    }
}
