using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Framework;

/// <summary>A command for the local node, while a variable names a cluster. A mock stands for the local node.</summary>
[Parallelizable]
internal sealed class IgnoredClusterTests
{
    [TestCase("KVCTL_ENDPOINTS", "elsewhere:1")]
    [TestCase("KVCTL_ENDPOINTS", "kvd://a:secret@elsewhere/key")]
    [TestCase("KVCTL_TOKEN_FILE", "/nonexistent/token")]
    public async Task Another_cluster_is_refused(string variable, string value)
    {
        await using var node = ScriptedNode.Whole();
        var refusal = await Should.ThrowAsync<UsageException>(() => CheckAsync(node, variable, value));
        refusal.Message.ShouldContain($"unset {variable}");
        refusal.Message.ShouldNotContain("secret");
    }

    [Test]
    public async Task A_member_of_the_local_cluster_passes_on_a_terminal()
    {
        await using var node = ScriptedNode.Whole();
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [node.Address] });
        var member = (await client.Admin.TopologyAsync()).Members[0].Address;
        await Should.NotThrowAsync(() => CheckAsync(node, "KVCTL_ENDPOINTS", member));
    }

    [TestCase("host9:7400,host2:7400", true)]
    [TestCase("127.0.0.1:7400", true)]
    [TestCase("127.0.0.1:7500", false)]
    [TestCase("host2:7500", false)]
    public void One_address_of_a_member_is_enough(string endpoints, bool isSame) => IgnoredCluster
        .IsSame(new KvClientOptions { Endpoints = endpoints.Split(',') }, key: null, ["host1:7400", "host2:7400"])
        .ShouldBe(isSame);

    private static Task CheckAsync(ScriptedNode node, string variable, string value)
    {
        var streams = new CtlStreams
        {
            Out = Stream.Null,
            Error = TextWriter.Null,
            OpenInput = () => Stream.Null,
            Environment = name => name == variable ? value : null,
            InIsTerminal = true,
            ErrorIsTerminal = true,
        };
        var tree = new CommandTree();
        var parse = tree.Parse(["token", "revoke", "shop", "--timeout", "30s"]);
        var settings = tree.Global.Read(parse, streams.Environment, isForOwnNode: true);
        settings = settings with { Endpoints = [node.Address] };
        return IgnoredCluster.CheckAsync(new CtlContext(streams, settings, endsUnread: true, default));
    }
}
