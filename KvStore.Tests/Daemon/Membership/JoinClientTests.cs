using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Daemon.Membership.Joining;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Membership;

internal sealed class JoinClientTests
{
    private static readonly JoinApplication s_self = new() { Proof = default, Incarnation = 2, Name = "n2", Address = "b:1" };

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
        var client = new JoinClient(pending, s_self, _ => { }, LoneMember.Platform(), NullLogger.Instance);
        await Should.ThrowAsync<OperationCanceledException>(client.WaitAsync(stop.Token));
    }

    [Test]
    public async Task A_disk_that_refuses_a_write_does_not_end_the_waiting()
    {
        using var stop = new CancellationTokenSource();
        await using var host = new ScriptedNode();
        var answer = new JoinAnswer { Size = 3, Arrived = [new BootstrapCandidate(3, "n3", "127.0.0.1:1")] };
        host.On((FrameType)0x48, _ => ScriptedReply.Of((FrameType)0x49, answer.Encode));
        var attempts = 0;
        var pending = new PendingCluster { Address = "b:1", Hosts = [host.Address], Invitation = default };
        var client = new JoinClient(pending, s_self, Keep, LoneMember.Platform(), NullLogger.Instance);
        await Should.ThrowAsync<OperationCanceledException>(client.WaitAsync(stop.Token));
        client.Pending.Hosts.ShouldBe([host.Address, "127.0.0.1:1"]);

        void Keep(PendingCluster pending)
        {
            if (++attempts == 1) throw new DiskException("open", "/n2/pending", 28, "No space left on device");
            stop.Cancel();
        }
    }
}
