using System.Diagnostics;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes;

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
        var (code, error) = await RunAsync(node, $"{line} <&-");
        code.ShouldBe(2, error);
        error.ShouldContain("standard input is closed");
    }

    [TestCase("<&- >&- 2>&-", 1)]
    [TestCase(">&-", 1)]
    [TestCase("<&- 2>&-", 0)]
    public async Task A_write_is_made_and_only_a_lost_result_changes_the_status(string redirections, int status)
    {
        await using var node = new ScriptedNode();
        (await RunAsync(node, $"put k v {redirections}")).Code.ShouldBe(status);
        node.Only(FrameType.Write).ShouldNotBeEmpty();
    }

    private static async Task<(int Code, string Error)> RunAsync(ScriptedNode node, string line)
    {
        var start = new ProcessStartInfo("/bin/sh", ["-c", $"exec \"$0\" --endpoints {node.Address} --timeout 30s {line}", KvdBinary.Ctl])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        using var process = Process.Start(start)!;
        try
        {
            var error = await process.StandardError.ReadToEndAsync().WaitAsync(TimeSpan.FromSeconds(60));
            await process.WaitForExitAsync().WaitAsync(TimeSpan.FromSeconds(60));
            return (process.ExitCode, error);
        }
        finally
        {
            process.Kill();
        }
    }
}
