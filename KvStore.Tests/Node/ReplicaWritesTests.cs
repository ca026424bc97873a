using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>Which verdict a write that waits for its index gets.</summary>
internal sealed class ReplicaWritesTests
{
    [Test]
    public void A_write_of_a_second_leadership_is_not_taken_for_one_of_the_first_that_waits_for_a_later_index()
    {
        var writes = new ReplicaWrites(BareNode.With());
        var deposed = new List<Caller>();
        for (var index = 8UL; index <= 12; index++) deposed.Add(Add(writes, index, term: 1));

        // Another leader's log truncates 8 to 12 and fills 8. Then this node leads again, and its own first entry is 9.
        writes.OnTruncated(new LogIndex(8));
        Apply(writes, 8, 2);
        Apply(writes, 9, 3);
        var second = Add(writes, 10, term: 3);
        Apply(writes, 10, 3);

        second.Verdict.ShouldBe(WriteVerdict.Applied);
        deposed.Select(c => c.Verdict).ShouldBe(
            [WriteVerdict.Superseded, WriteVerdict.Superseded, WriteVerdict.Superseded, null, null]);
        Apply(writes, 11, 3);
        Apply(writes, 12, 3);
        deposed.ShouldAllBe(c => c.Verdict == WriteVerdict.Superseded);
    }

    private static Caller Add(ReplicaWrites writes, ulong index, ulong term)
    {
        var caller = new Caller();
        writes.Add(new LogIndex(index), new Term(term), index, new PendingWrite(16)
        {
            Partition = default,
            Fast = false,
            DeadlineNs = long.MaxValue,
            Completion = caller,
        });
        return caller;
    }

    private static void Apply(ReplicaWrites writes, ulong index, ulong term) =>
        writes.OnApplied(new LogIndex(index), new Term(term), new PartitionStateMachine.Outcome(true, false, Revision.None), default, 0);

    private sealed class Caller : IWriteCompletion
    {
        public WriteVerdict? Verdict { get; private set; }

        public void Complete(PendingWrite write, in WriteEnd end)
        {
            Verdict.ShouldBeNull();
            Verdict = end.Verdict;
        }
    }
}
