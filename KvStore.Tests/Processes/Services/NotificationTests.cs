using System.Collections.Concurrent;
using System.Net.Sockets;
using KvStore.Daemon.Systemd;
using KvStore.Tests.Chaos.Nodes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

/// <summary>What systemd hears from a program under `exec --restart-on-change`.</summary>
[Parallelizable]
internal sealed class NotificationTests : ServiceFixture
{
    private const string Program = """
        import os, signal, socket, sys
        manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        manager.connect(os.environ["NOTIFY_SOCKET"].replace("@", "\0"))
        signal.signal(signal.SIGTERM, lambda *_: (manager.send(b"STOPPING=1\nX_BYE=1"), sys.exit(0)))
        socket.send_fds(manager, [b"FDSTORE=1"], [0])
        manager.send(f"MAINPID={os.getpid()}\nSTATUS=booted\nREADY={os.environ['A']}".encode())
        signal.pause()
        """;

    [Test]
    public void Notifications_are_relayed_but_a_restart_does_not_stop_the_unit()
    {
        if (!SystemTool.Exists("python3")) Assert.Ignore("python3 is not installed");
        var (name, heard) = ($"kvd-test-{Guid.NewGuid():N}", new ConcurrentQueue<string>());
        using var systemd = Datagram.Listen(name);
        _ = ListenAsync(systemd, heard);
        Run("put", $"{Key}/A", "1").ExitCode.ShouldBe(0);
        using var service = new BackgroundProcess(
            $"NOTIFY_SOCKET=@{name}", "kvctl", "--endpoints", Cluster.Endpoints, "exec", "--env", $"{Key}/",
            "--restart-on-change", "--", "python3", "-c", Program);
        Eventually.Holds(() => heard.Contains("READY=1"));
        Run("put", $"{Key}/A", "2").ExitCode.ShouldBe(0);
        Eventually.Holds(() => heard.Contains("READY=2"));
        heard.Where(text => !text.StartsWith("STATUS=", StringComparison.Ordinal))
            .ShouldBe(["FDSTORE=1 with descriptors", "READY=1", "X_BYE=1", "FDSTORE=1 with descriptors", "READY=2"]);
        heard.ShouldContain("STATUS=running 'python3'; variables: 1; booted");
        service.Signal(BackgroundProcess.SigTerm);
        Eventually.Holds(() => heard.Contains("STOPPING=1\nX_BYE=1"));
    }

    private static async Task ListenAsync(Socket systemd, ConcurrentQueue<string> heard)
    {
        while (true)
        {
            using var message = await Datagram.ReceiveAsync(systemd);
            heard.Enqueue(message.Text + (message.Rights is [] ? "" : " with descriptors"));
        }
    }
}
