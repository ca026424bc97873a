using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Tools;

/// <summary>When a standard descriptor is closed, the runtime reuses its number for a file of its own.</summary>
internal sealed class ClosedDescriptorTests
{
    [TestCase("put k -")]
    [TestCase("batch -")]
    [TestCase("import -")]
    [TestCase("cluster join")]
    public async Task A_closed_standard_input_is_named(string line)
    {
        await using var node = ScriptedNode.Whole();
        var (code, _, error) = Run(node, $"{line} <&-");
        code.ShouldBe(2, error);
        error.ShouldContain("standard input is closed");
    }

    [TestCase("<&- >&- 2>&-", 1)]
    [TestCase(">&-", 1)]
    [TestCase("<&- 2>&-", 0)]
    public async Task A_write_is_made_and_only_a_lost_result_changes_the_status(string redirections, int status)
    {
        await using var node = new ScriptedNode();
        Run(node, $"put k v {redirections}").ExitCode.ShouldBe(status);
        node.Only(FrameType.Write).ShouldNotBeEmpty();
    }

    private static ProcessResult Run(ScriptedNode node, string line) =>
        new ProcessRunner("/bin/sh", "-c", $"exec \"$0\" --endpoints {node.Address} --timeout 30s {line}", KvdBinary.Ctl)
        {
            Timeout = TimeSpan.FromMinutes(1),
        }.Run();
}
