using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Tidy;
using NUnit.Framework;

namespace KvStore.Tests.Processes.Clients;

/// <summary>The requests of the clients for Python and Node, at a server that plays the node.</summary>
[Parallelizable]
internal sealed class ClientScriptTests
{
    [Test]
    public void Watches_apply_differences_and_locks_make_no_needless_request(
        [Values("Blocking", "Asyncio", "Node")] string client) => Run("scripted.py", client);

    [Test]
    public void Cut_columns_are_read_again_and_gathered_gets_stay_independent(
        [Values("Blocking", "Asyncio", "Node")] string client) => Run("gathered.py", client);

    [Test]
    public void The_decoders_of_columns_refuse_a_changed_body_or_agree() => Run("fuzz.py", "1", "20000");

    private static void Run(string script, params string[] arguments)
    {
        if (!SystemTool.Exists("python3") || !SystemTool.Exists("node"))
            Assert.Ignore("python3 or node is not installed");
        new ProcessRunner("env",
        [
            $"PYTHONPATH={SourceFiles.Root}/packaging/clients", "PYTHONDONTWRITEBYTECODE=1", "timeout", "180",
            "python3", $"{SourceFiles.Root}/KvStore.Tests/Processes/Clients/{script}", .. arguments,
        ]).Output();
    }
}
