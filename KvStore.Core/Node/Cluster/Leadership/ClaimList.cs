using System.Collections.Immutable;
using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Cluster.Leadership;

/// <summary>
/// What this node leads. Each claim has the sequence number of its last change, so that a peer gets only the changes since the list that it
/// confirmed.
/// </summary>
internal sealed class OwnClaims(int partitionCount)
{
    private readonly LeaderClaim[] _claims = new LeaderClaim[partitionCount];
    private readonly ulong[] _changedAt = new ulong[partitionCount];

    private bool _changed;

    /// <summary>Grows by one in each round that changed something.</summary>
    public ulong Sequence { get; private set; } = 1;

    public ulong Digest { get; private set; }

    /// <summary>Sets a claim. A default claim withdraws it.</summary>
    public void Set(int partition, LeaderClaim claim)
    {
        ref var known = ref _claims[partition];
        if (known == claim) return;
        if (!known.IsWithdrawn) Digest -= known.Digest();
        if (!claim.IsWithdrawn) Digest += claim.Digest();
        known = claim;
        _changedAt[partition] = Sequence + 1;
        _changed = true;
    }

    /// <summary>Ends a round of <see cref="Set"/> calls.</summary>
    public void Seal()
    {
        if (_changed) Sequence++;
        _changed = false;
    }

    public LeaderClaim this[int partition] => _claims[partition];

    /// <summary>Adds the claims that changed after <paramref name="sequence"/>. With 0, adds everything that is claimed.</summary>
    public void CopyChangesSince(ulong sequence, List<LeaderClaim> changes)
    {
        if (sequence >= Sequence && !_changed) return;
        for (var i = 0; i < _claims.Length; i++)
        {
            if (sequence == 0 && _claims[i].IsWithdrawn) continue;
            if (_changedAt[i] > sequence) changes.Add(_claims[i] with { Partition = new PartitionId((ushort)i) });
        }
    }
}

/// <summary>The partitions that one peer claims to lead, as far as this node has received them.</summary>
internal sealed class PeerClaims(int partitionCount)
{
    private readonly LeaderClaim[] _claims = new LeaderClaim[partitionCount];
    private ulong _digest;
    private ImmutableArray<ushort>? _partitions;

    /// <summary>The sequence number of the peer's list, if this node has all of it. With 0 nothing that the peer claims counts.</summary>
    public ulong Confirmed { get; private set; }

    public LeaderClaim this[int partition] => _claims[partition];

    public int Count => _claims.Length;

    /// <summary>The partitions that the peer claims, in order. In a large cluster they are few of all, and each heartbeat visits them.</summary>
    public ImmutableArray<ushort> Partitions =>
        _partitions ??= [.. Enumerable.Range(0, _claims.Length).Where(i => !_claims[i].IsWithdrawn).Select(i => (ushort)i)];

    /// <summary>Applies the changes of a heartbeat. False if the result is not the peer's whole list. The peer must then send all of it.</summary>
    public bool Apply(Heartbeat heartbeat)
    {
        if (heartbeat.BaseSequence == 0) Clear();
        else if (heartbeat.BaseSequence > Confirmed) return Fail();
        foreach (var claim in heartbeat.Changes)
        {
            if (claim.Partition.Value >= _claims.Length) return Fail();
            ref var known = ref _claims[claim.Partition.Value];
            if (!known.IsWithdrawn) _digest -= known.Digest();
            if (!claim.IsWithdrawn) _digest += claim.Digest();
            if (known.IsWithdrawn != claim.IsWithdrawn) _partitions = null;
            known = claim.IsWithdrawn ? default : claim;
        }

        if (_digest != heartbeat.Digest) return Fail();
        Confirmed = heartbeat.Sequence;
        return true;
    }

    /// <summary>Drops all claims, because the peer has failed or restarted.</summary>
    public void Clear()
    {
        Array.Clear(_claims);
        _partitions = null;
        _digest = 0;
        Confirmed = 0;
    }

    private bool Fail()
    {
        Clear();
        return false;
    }
}
