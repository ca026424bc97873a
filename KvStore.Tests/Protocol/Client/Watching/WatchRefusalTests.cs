using KvStore.Protocol.Client;
using KvStore.Protocol.Client.Watching;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Client.Watching;

internal sealed class WatchRefusalTests
{
    [TestCase(KvError.Unreachable, 0, 4_000)]
    [TestCase(KvError.Unavailable, 10_000, 14_000)]
    public void An_unknown_token_ends_a_watch_but_later_after_a_new_cluster_was_unavailable(KvError first, long earliestMs, long latestMs)
    {
        var state = new WatchState(default, new WatchOptions(), primaries: new ushort[16], watcher: 1, nowMs: 0);
        foreach (var poll in state.TakePolls(0)) state.OnFailure(poll, new KvException(first, "first"), 0);

        var nowMs = 0L;
        Should.Throw<KvException>(() =>
        {
            for (; nowMs <= latestMs; nowMs += 100)
                foreach (var poll in state.TakePolls(nowMs)) state.OnFailure(poll, new KvException(KvError.Unauthorized, "unknown"), nowMs);
        }).Code.ShouldBe(KvError.Unauthorized);
        nowMs.ShouldBeGreaterThanOrEqualTo(earliestMs);
    }
}
