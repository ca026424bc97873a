using KvStore.Daemon.Ctl;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.Documents;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.History;

/// <summary>The refusals of --at and --from that a healthy cluster of this release does not give.</summary>
[TestFixture]
internal sealed class HistoryRefusalTests
{
    private static readonly HistoryReply s_first = new(Current: 5, Compacted: 0, Term: 1)
    {
        Next = 6,
        Changes = [new HistoryChange("{etcd}a"u8.ToArray(), new HistoryRecord(Samples.Revision, 0, 5, 0, 0, null), null, ByLease: true)],
    };

    [TestCase(200_000, 100_001, "revision 6 has been compacted: the oldest etcd revision is 100001")]
    [TestCase(3, 0, "gone back from etcd revision 5 to 3")]
    public async Task A_watch_ends_instead_of_leaving_a_gap(long current, long oldest, string cause)
    {
        var second = new HistoryReply(current, Compacted: 0, Term: 2) { Next = 6, Oldest = oldest };
        await using var node = At(FeatureLevel.Newest).On(FrameType.History, body =>
            ScriptedReply.Of(FrameType.HistoryReply, (HistoryRequest.Decode(body).Revision == 5 ? s_first : second).Encode));
        var run = await CtlRun.AtAsync(node, "watch", "{etcd}", "--from", "5");
        (run.Code, run.Out).ShouldBe((ExitCode.Refused, "delete\t{etcd}a\tlease\nsynced\n"));
        run.Error.ShouldContain(cause);
    }

    [Test]
    public async Task A_watch_ends_when_its_token_is_revoked()
    {
        var revoked = ErrorReply.Refusal(KvError.Unauthorized, "the token was revoked", isWrite: false);
        await using var node = At(FeatureLevel.Newest).On(FrameType.History, body => HistoryRequest.Decode(body).Revision == 5
            ? ScriptedReply.Of(FrameType.HistoryReply, s_first.Encode)
            : ScriptedReply.Of(FrameType.Error, revoked.Encode));
        (await CtlRun.AtAsync(node, "watch", "{etcd}", "--from", "5")).Code.ShouldBe(ExitCode.Unauthorized);
    }

    private static ScriptedNode At(FeatureLevel level)
    {
        var (node, sample) = (new ScriptedNode(), Samples.Topology());
        var topology = sample with { Members = [.. sample.Members.Select(member => member with { Address = node.Address })], Level = level };
        return node.On(FrameType.Topology, _ => ScriptedReply.Of(FrameType.TopologyReply, topology.Encode));
    }
}
