using System.Net.Sockets;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

/// <summary>A service waits for a node that is down, but no wait gives its user the right to open the local socket.</summary>
[Parallelizable]
internal sealed class ForbiddenSocketTests
{
    [TestCase("lock k")]
    [TestCase("register k v")]
    [TestCase("watch k")]
    [TestCase("exec --env k")]
    public void A_socket_that_the_user_may_not_open_is_a_refusal(string line)
    {
        var directory = Directory.CreateTempSubdirectory("kvd-socket-");
        try
        {
            var path = Path.Join(directory.FullName, "kvd.sock");
            using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
            socket.Bind(new UnixDomainSocketEndPoint(path));
            socket.Listen();
            File.SetUnixFileMode(path, UnixFileMode.None);
            string[] asUser = Environment.IsPrivilegedProcess ? ["setpriv", "--inh-caps", "-all", "--bounding-set", "-dac_override"] : [];
            using var service = new BackgroundProcess(
                [.. asUser, "kvctl", "--endpoints", path, "--timeout", "30s", .. line.Split(' '), "--", "echo", "started"]);
            (service.End().ExitCode, service.Out).ShouldBe((8, ""), service.Error);
            service.Error.ShouldNotContain("waiting");
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }
}
