using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node.Etcd;

internal sealed class CallReplyTests
{
    [Test]
    public void A_failure_keeps_its_kind_between_nodes()
    {
        EtcdException[] failures =
        [
            EtcdException.Stopped, EtcdException.NoLeader, EtcdException.TimedOut, EtcdException.TooManyRequests,
            EtcdException.HistoryIsOff,
        ];
        failures.Select(failure => Received(failure).Kind).ShouldBe(Enum.GetValues<EtcdFailure>());
    }

    [Test]
    public void A_timeout_is_not_counted_as_a_failed_condition()
    {
        EtcdException.TimedOut.Error.ShouldBe(KvError.DeadlineExceeded);
        EtcdException.LeaseNotFound.Error.ShouldBe(KvError.ConditionFailed);
    }

    private static EtcdException Received(EtcdException failure)
    {
        var reply = SpareBuffers.Rent();
        CallReply.Encode(reply, failure);
        return Should.Throw<EtcdException>(() => CallReply.Decode(reply.Written.ToArray()));
    }
}
