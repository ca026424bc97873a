using KvStore.Core.Node.Replicas;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>The replicas of a node, as its other threads see them.</summary>
internal sealed class ReplicaMapTests
{
    /// <summary>The store of a closed replica is empty. A reader that pinned it would take it for the whole partition.</summary>
    [Test]
    public void A_view_of_a_replica_that_closed_meanwhile_is_not_used()
    {
        var replica = new LocalReplica(ReplicaId.None, null!, null!, new ReplicaStatus(new PartitionId(1)));
        var replicaMap = new ReplicaMap([], 2, promises: null!);
        replicaMap.Add(replica);
        var pinned = new MemoryStream();
        replicaMap.StillHeld(replica, pinned).ShouldBeSameAs(pinned);
        replicaMap.TakeOut(replica.Id).ShouldBeSameAs(replica);
        replicaMap.TakeOut(replica.Id).ShouldBeNull();
        replicaMap.Closing.ShouldBe(1, "its last fast writes may not be safe yet");
        Should.Throw<ReplicaGoneException>(() => replicaMap.StillHeld(replica, pinned));
        pinned.CanRead.ShouldBeFalse();
    }

    /// <summary>A read may have waited for the disk while the partition left this node and came back. The new replica gets its data later.</summary>
    [Test]
    public void A_learner_is_not_read()
    {
        var replica = new LocalReplica(ReplicaId.None, null!, null!, new ReplicaStatus(new PartitionId(1)));
        var replicaMap = new ReplicaMap([], 2, promises: null!);
        Should.Throw<ReplicaGoneException>(() => replicaMap.Readable(replica.Id));
        replicaMap.Add(replica);
        replicaMap.Readable(replica.Id).ShouldBeSameAs(replica);
        replica.Status.Publish(default(ReplicaState) with { Role = RaftRole.Learner });
        Should.Throw<ReplicaGoneException>(() => replicaMap.Readable(replica.Id));
    }
}
