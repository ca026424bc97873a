using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

[TestFixture]
internal sealed class EntryKindsTests
{
    [Test]
    public void Every_kind_has_a_row_with_its_own_handler([Values] EntryKind kind) =>
        EntryKinds.Find(Payload(kind)).ShouldNotBeNull().GetType().Name.ShouldBe(kind switch
        {
            // The kinds are public, so they keep their released names.
            EntryKind.HistoryTrim => "EtcdHistoryTrimEntry",
            EntryKind.HistoryPolicy => "KeyHistoryPolicyEntry",
            EntryKind.LargeValueTrim => "KeyHistoryTrimEntry",
            _ => $"{kind}Entry",
        });

    [Test]
    public void Any_other_kind_may_enter_the_log_and_is_reported_as_unknown()
    {
        foreach (var number in Enumerable.Range(0, 256).Where(number => !Enum.IsDefined((EntryKind)number)))
        {
            EntryCheck.IsWellFormed(Payload((EntryKind)number)).ShouldBeTrue();
            EntryCheck.UnknownOf(Payload((EntryKind)number)).ShouldBe($"log entry kind {number}");
        }
    }

    [TestCase(EntryKind.NoOp, 0)]
    [TestCase(EntryKind.Hash, 0)]
    [TestCase(EntryKind.GcHorizon, 8)]
    [TestCase(EntryKind.Merge, 20)]
    public void An_idempotency_id_is_refused_on_other_kinds_than_a_write(EntryKind kind, int bodyBytes)
    {
        EntryCheck.IsWellFormed(Payload(kind, bodyBytes)).ShouldBeTrue();
        EntryCheck.IsWellFormed(Payload(kind, bodyBytes, hasId: true)).ShouldBeFalse();
    }

    private static byte[] Payload(EntryKind kind, int bodyBytes = 0, bool hasId = false)
    {
        var payload = new byte[EntryHeader.Size + bodyBytes];
        new EntryHeader(kind, false, new NodeId(1), 1) { HasId = hasId }.Write(payload);
        return payload;
    }
}
