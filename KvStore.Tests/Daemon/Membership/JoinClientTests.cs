using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Daemon.Membership.Bootstrap;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Membership;

public sealed class JoinClientTests
{
    /// <summary>An error would end the process: another `join` takes the place of the first one while that one still waits for a dead host.</summary>
    [TestCase(FrameType.Hello)]
    [TestCase((FrameType)0x48)]
    public async Task Whatever_it_waits_for_it_can_be_stopped(FrameType unanswered)
    {
        using var stop = new CancellationTokenSource();
        await using var host = new ScriptedNode();
        host.On(unanswered, _ =>
        {
            stop.CancelAfter(1);
            return ScriptedReply.Silence;
        });
        var pending = new PendingCluster { Address = "b:1", Hosts = [host.Address], Invitation = default };
        var newcomer = new JoinClient(pending, new JoinApplication { Proof = default, Incarnation = 2, Name = "n2", Address = "b:1" }, _ => { }, NullLogger.Instance);
        await Should.ThrowAsync<OperationCanceledException>(newcomer.WaitAsync(stop.Token));
    }

    [Test]
    public async Task A_disk_that_refuses_a_write_does_not_end_the_waiting()
    {
        using var stop = new CancellationTokenSource();
        await using var host = new ScriptedNode();
        host.On((FrameType)0x48, _ => ScriptedReply.Of((FrameType)0x49, new JoinAnswer { Size = 3, Arrived = [new WaitingNode(3, "n3", "127.0.0.1:1")] }.Encode));
        var attempts = 0;
        var newcomer = new JoinClient(new PendingCluster { Address = "b:1", Hosts = [host.Address], Invitation = default }, new JoinApplication { Proof = default, Incarnation = 2, Name = "n2", Address = "b:1" }, Keep, NullLogger.Instance);
        await Should.ThrowAsync<OperationCanceledException>(newcomer.WaitAsync(stop.Token));
        newcomer.Pending.Hosts.ShouldBe([host.Address, "127.0.0.1:1"]);

        void Keep(PendingCluster pending)
        {
            if (++attempts == 1) throw new DiskException("open", "/n2/pending", 28, "No space left on device");
            stop.Cancel();
        }
    }
}
