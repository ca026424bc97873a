using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Clients;

/// <summary>The clients for Python and Node disclose neither their secret nor their data.</summary>
[Slow]
[Parallelizable]
internal sealed class ClientSecretTests
{
    private const string Imports = """
        import { once } from "node:events";
        import http from "node:http";
        import { syncBuiltinESMExports } from "node:module";
        import net from "node:net";
        import { Client } from "./kvd.mjs";
        """;

    /// <summary>The package global-agent does this.</summary>
    [Test]
    public void Node_works_if_a_package_replaces_the_agent_of_each_request() => Node($$"""
        const request = http.request;
        http.request = (url, options) => request(url, { ...options, agent: http.globalAgent });
        syncBuiltinESMExports();
        const kv = new Client();
        await kv.put("{{SharedCluster.Prefix}}k", "stored");
        console.log((await kv.get("{{SharedCluster.Prefix}}k")).text);
        """).ShouldBe("stored");

    [Test]
    public void Node_sends_nothing_if_the_runtime_ignores_the_agent() => Node("""
        const server = net.createServer(socket => socket.on("data", () => process.exit(1)).on("error", () => {}));
        await once(server.listen(0, "127.0.0.1"), "listening");
        http.Agent.prototype.addRequest = request => request.onSocket(net.connect(server.address().port, "127.0.0.1"));
        const kv = new Client(process.env.KVCTL_ENDPOINTS, { timeoutMs: 500 });
        await kv.put("k", "confidential").catch(error => console.log(error.outcome, error.message));
        server.close();
        """).ShouldMatch("^not_applied .*nothing was sent");

    [Test]
    public void Node_hides_a_secret_in_an_argument() => Node("""
        await new Client().add("k", process.env.KVCTL_ENDPOINTS).catch(error => console.log(error.message));
        """).ShouldMatch(@":\w{4}\*\*\*@");

    [Test]
    public void Python_hides_a_secret_in_an_argument() => Run("python3", "-Bc", """
        import kvd, os
        try:
            kvd.Client().add("k", os.environ["KVCTL_ENDPOINTS"])
        except kvd.KvdError as error:
            print(repr(error))
        """).ShouldMatch(@":\w{4}\*\*\*@");

    private static string Node(string script) => Run("node", "--input-type=module", "-e", Imports + script);

    private static string Run(string program, params string[] arguments)
    {
        if (!SystemTool.Exists(program)) Assert.Ignore($"{program} is not installed");
        var line = SharedCluster.Secured.TokenFor(TestContext.CurrentContext.Test.ID, SharedCluster.Prefix);
        return new ProcessRunner(program, arguments)
        {
            Directory = $"{SourceFiles.Root}/packaging/clients",
            Variables = { ["KVCTL_ENDPOINTS"] = line },
        }.Output().Trim();
    }
}
