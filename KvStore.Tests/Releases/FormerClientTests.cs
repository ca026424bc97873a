using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Processes;
using KvStore.Tests.Protocol.Client;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>Code as it was written for the client of commit f1293fbd.</summary>
[NonParallelizable]
public sealed class FormerClientTests
{
    [Test]
    public void Members_with_another_type_compile_as_before()
    {
        var member = new TopologyMember(1, "n1", "a:1", "", 1, WireMemberState.Active, Liveness.Up);
        WireMemberState state = member.State;
        (state == WireMemberState.Active && member.State is WireMemberState.Active and not WireMemberState.Joining).ShouldBeTrue();
        (member with { State = state }).ShouldBe(member);

        ConnectionLane lane = new Hello { Lane = ConnectionLane.Log }.Lane;
        (lane == ConnectionLane.Log).ShouldBeTrue();

        byte[] bytes = [1, 2, 3];
        ReadOnlyMemory<byte> id = new WriteOptions(WriteMode.Strong, RequestId: bytes).RequestId;
        (WriteOptions.Strong with { RequestId = id }).RequestId.ToArray().ShouldBe(bytes);
    }

    [Test]
    public void A_check_gives_code_and_message()
    {
        new ScanRequest().Check(out var message).ShouldBe(KvError.None);
        message.ShouldBeEmpty();
        new ScanRequest { LimitRecords = 0 }.Check(out message).ShouldBe(KvError.InvalidRequest);
        message.ShouldContain("at least 1");
    }
}
