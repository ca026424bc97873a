using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Clients;

/// <summary>kvctl is an executable of its own, but kvd still contains it.</summary>
internal sealed class ClientProgramTests
{
    [TestCase("version --json")]
    [TestCase("help --man")]
    public void Kvd_acts_as_kvctl_when_it_is_called_so(string line)
    {
        var expected = Run($"'{KvdBinary.Ctl}' {line}");
        Run($"'{KvdBinary.Path}' ctl {line}").ShouldBe(expected);

        // A link or a copy differs from kvd only in the first word of its command line.
        Run($"exec -a /usr/local/bin/kvctl '{KvdBinary.Path}' {line}").ShouldBe(expected);
    }

    [Test]
    public async Task A_plain_get_sends_one_request_from_one_socket_thread_and_loads_no_tls_library()
    {
        await using var node = new ScriptedNode().On(FrameType.Get, _ => ScriptedReply.Silence);
        using var get = BackgroundProcess.Kvctl(node.Address, "get", "k", "--timeout", "60s");
        Eventually.Holds(() => node.Received.Any(request => request.Type == FrameType.Get));
        node.Received.ShouldNotContain(request => request.Type == FrameType.Topology);

        // The runtime gives each socket thread an epoll set.
        Directory.GetFiles($"/proc/{get.Id}/fd").Count(file => new FileInfo(file).LinkTarget == "anon_inode:[eventpoll]").ShouldBe(1);
        File.ReadAllText($"/proc/{get.Id}/maps").ShouldNotContain("libssl");
    }

    private static string Run(string script)
    {
        using var process = new BackgroundProcess("bash", "-c", script);
        var result = process.End();
        result.ExitCode.ShouldBe(0, result.Error);
        return result.Out;
    }
}
