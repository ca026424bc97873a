using KvStore.Protocol.Client;
using KvStore.Protocol.Client.Leasing;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Client;

/// <summary>A primary may have applied a request as soon as it arrived. So the holder of a lock counts its time from before the first attempt.</summary>
internal sealed class HolderTimeTests
{
    private const long TtlMs = 15_000;
    private const long KillAfterMs = 13_000;
    private const int LateMs = 300;

    private static readonly WriteResult s_applied = new()
    {
        Outcome = Outcome.Applied,
        Requested = WriteMode.Strong,
        Achieved = WriteMode.Strong,
    };

    [TestCase(WriteKind.Grant)]
    [TestCase(WriteKind.Renew)]
    public async Task A_late_reply_to_a_retry_gives_the_holder_no_more_time(WriteKind late)
    {
        var first = new TaskCompletionSource<(StubRequest Request, long AtMs)>(TaskCreationOptions.RunContinuationsAsynchronously);
        var nodes = StubNode.Cluster(3, 16, (_, request) =>
        {
            var write = WriteRequestView.Decode(request.Body);
            var count = write.Count;
            if (write.First.Kind == late && first.TrySetResult((request, BootClock.NowMs))) return;
            request.Reply(FrameType.WriteReply, output => WriteReply.Encode(output, s_applied, count));
        });
        foreach (var node in nodes) node.KnowsIds = true;
        await using var client = await ClientOutcomeTests.Connect(nodes);
        var locking = client.LockAsync("k"u8.ToArray(), new LockOptions { Ttl = TimeSpan.FromMilliseconds(TtlMs) });
        var (lost, arrivedMs) = await first.Task.WaitAsync(TimeSpan.FromSeconds(20));
        await Eventually.HoldsAsync(() => BootClock.NowMs >= arrivedMs + LateMs);
        lost.Connection.Close();
        await using (var held = await locking)
        {
            // A renewal is sent three seconds after the grant, so only its reply brings the time this close.
            if (late == WriteKind.Renew) await Eventually.HoldsAsync(() => KillAtMs(held) > arrivedMs + KillAfterMs - 2_900);
            KillAtMs(held).ShouldBeLessThanOrEqualTo(arrivedMs + KillAfterMs);
        }

        await ClientOutcomeTests.Stop(nodes);
    }

    /// <summary>The clock is read first, so a delay here can only make the result earlier.</summary>
    private static long KillAtMs(KvLock held) => BootClock.NowMs + (long)held.Remaining.TotalMilliseconds;
}
