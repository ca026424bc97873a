using System.Buffers;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Daemon.Diagnostics;
using KvStore.Daemon.Membership;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Membership;

internal sealed class MembershipHandlerTests
{
    private string _directory = "";

    [SetUp]
    public void CreateDirectory() => _directory = Directory.CreateTempSubdirectory("kvd-reception-").FullName;

    [TearDown]
    public void DeleteDirectory() => Directory.Delete(_directory, recursive: true);

    /// <summary>With another kind of invitation, the new node would not take the place of the old one.</summary>
    [TestCase(0, "cluster invite'")]
    [TestCase(2, "cluster replace sim2'")]
    public void A_node_that_comes_too_late_hears_how_to_get_the_same_invitation_again(int replaced, string order)
    {
        using var metrics = new NodeMetrics("1");
        using var lifecycle = LoneMember.In(_directory, "127.0.0.1:1", "127.0.0.1:2", metrics, _ => { }, out var config);
        using var membershipHandler = new MembershipHandler(lifecycle, LoneMember.Platform(), config, NullLogger.Instance);
        var proof = Invitation.ProofOf(new byte[ClusterFile.SecretBytes], DateTimeOffset.UtcNow.AddDays(-2), new NodeId((ushort)replaced));
        var body = new ArrayBufferWriter<byte>();
        new JoinApplication { Proof = proof, Incarnation = 44, Name = "n4", Address = "127.0.0.1:4" }.Encode(body);
        var reply = new SimReply();
        var context = new RequestContext { Sink = reply, Id = 1, DeadlineNs = long.MaxValue };
        membershipHandler.Handle(new RequestFrame { Type = (FrameType)PeerFrame.JoinApplication, Body = body.WrittenSpan, Context = context });
        Eventually.Holds(() => reply.Body.Length > 0);
        reply.Error!.Message.ShouldContain(order);
    }
}
