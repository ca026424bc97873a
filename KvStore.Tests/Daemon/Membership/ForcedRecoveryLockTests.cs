using KvStore.Daemon.Membership.Recovery;
using KvStore.Protocol.Client;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Membership;

internal sealed class ForcedRecoveryLockTests
{
    [Test]
    public async Task During_a_forced_recovery_another_one_is_refused_and_an_order_waits()
    {
        using var turn = new ForcedRecoveryLock("n1");
        Task<ForcedRecoveryLock.Holder> order;
        using (turn.Take())
        {
            Should.Throw<KvException>(turn.Take).Message.ShouldContain("in progress on n1");
            Should.Throw<KvException>(turn.RequireFree);
            order = turn.WaitAsync();
            order.IsCompleted.ShouldBeFalse();
        }

        using (await order) Should.Throw<KvException>(turn.Take);
        turn.RequireFree();
    }
}
