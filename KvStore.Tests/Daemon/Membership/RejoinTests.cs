using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.Simulation;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Membership;

internal sealed class RejoinTests
{
    /// <summary>An error would end the process: an operator forces a recovery while this node asks the others to let it rejoin.</summary>
    [Test]
    public async Task It_can_be_stopped_while_another_member_is_asked()
    {
        await using var node = new ScriptedNode();
        var members = Enumerable.Range(1, 3).Select(id => SimCluster.Member(id) with { Address = id == 2 ? node.Address : $"127.0.0.1:{id}" }).ToList();
        var self = members[0] with { Address = node.Address };
        var cluster = new ClusterFile(Topology.Form(1, 16, members), new byte[ClusterFile.SecretBytes]);
        using var rejoin = new Rejoin(self, new NodeIdentity(self.Incarnation, Boot: 8), cluster, LoneMember.Platform(), NullLogger.Instance);
        node.On(FrameType.Hello, _ =>
            ScriptedReply.Of(FrameType.HelloAck, new HelloAck { Node = 1, ClusterId = 1, Incarnation = self.Incarnation, BootId = 8 }.Encode));
        node.On(FrameType.Topology, _ =>
        {
            rejoin.Dispose();
            return ScriptedReply.Silence;
        });
        await Should.ThrowAsync<OperationCanceledException>(rejoin.WaitAsync());
        node.Received.ShouldContain(request => request.Type == FrameType.Topology);
    }
}
