using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Transport;
using KvStore.Daemon.Listeners;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;
using KvStore.Tests.Protocol.Messages;
using KvStore.Tests.Rollouts;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class TurnWritesTests
{
    private const string Own = "kvd-turns/shop/a/";

    private readonly TurnWrites _turns = new();

    [TestCase(Own, true)]
    [TestCase("kvd-turns/mail.service/a/env/", true)]
    [TestCase("kvd-turns/shop/b/", false)]
    [TestCase("kvd-turns/shop/a", false)]
    [TestCase("kvd-turns/a/", false)]
    [TestCase("kvd-turns/shop/x/a/", false)]
    [TestCase("a/key", false)]
    public void A_reader_writes_only_the_turns_of_its_prefixes(string key, bool isAllowed)
    {
        (FaultOf(Reports.Reader("a/"), WriteOperation.Put(key, "v")) is null).ShouldBe(isAllowed);
        (FaultOf(Reports.Reader("a/"), WriteOperation.Delete(key)) is null).ShouldBe(isAllowed);
        FaultOf(Reports.Token(AccessRole.Monitor), WriteOperation.Delete(key)).ShouldBe(KvError.Unauthorized);
    }

    [Test]
    public void A_turn_is_one_small_record_without_a_lease()
    {
        var put = WriteOperation.Put(Own, "v");
        WriteOperation[][] requests =
        [
            [WriteOperation.Put(Own, new byte[TurnKey.MaxValueBytes + 1])], [put, WriteOperation.Put("a/key", "v")],
            [put with { Lease = 7 }], [WriteOperation.Add(Own, 1)],
            [WriteOperation.Grant(put.Key, 7, TimeSpan.FromHours(1))],
        ];
        foreach (var request in requests) FaultOf(Reports.Reader("a/"), request).ShouldBe(KvError.Unauthorized);
    }

    [Test]
    public void A_reader_has_a_limited_number_of_turns_and_keeps_those()
    {
        var reader = Reports.Reader("a/") with { Name = "flood" };
        for (var number = 0; number < TurnWrites.KeysPerToken; number++)
            FaultOf(reader, WriteOperation.Put($"{Own}{number}", "v")).ShouldBeNull();
        FaultOf(reader, WriteOperation.Put(Own, "v")).ShouldBe(KvError.TooLarge);
        FaultOf(reader, WriteOperation.Delete($"{Own}7")).ShouldBeNull();
        FaultOf(reader with { Name = "other" }, WriteOperation.Put(Own, "v")).ShouldBeNull();
    }

    private KvError? FaultOf(AccessToken token, params WriteOperation[] operations)
    {
        var body = RandomMessages.Bytes(output => WriteRequest.Encode(output, WriteMode.Strong, operations));
        var principal = new Principal(Identity.Token, "", token);
        var context = new RequestContext { Sink = null!, Id = 0, DeadlineNs = 0, Principal = principal };
        return (Authorization.FaultOf(principal, FrameType.Write, body)
            ?? _turns.FaultOf(new RequestFrame { Type = FrameType.Write, Body = body, Context = context }))?.Code;
    }
}
