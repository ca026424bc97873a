using KvStore.Core.Primitives;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Replicas.Writes;

/// <summary>The claim of a computed write on the keys that it reads or writes. <see cref="Latches"/> explains it. Only the shard changes it.</summary>
/// <param name="keys">Null for all of etcd's keys.</param>
internal sealed class Latch(KeySet? keys, long deadlineNs)
{
    /// <summary>The keys on whose records the result depends. Null for all.</summary>
    public KeySet? Reads { get; init; } = keys;

    /// <summary>The keys that it may write. Null for all.</summary>
    public KeySet? Writes { get; } = keys;

    public long DeadlineNs => deadlineNs;

    /// <summary>Runs on the shard's thread. The owner must then post a write that names the latch, or release it.</summary>
    public Action<Latch>? Granted { get; init; }

    /// <summary>Runs instead of <see cref="Granted"/>.</summary>
    public Action<WriteEnd>? Refused { get; init; }

    /// <summary>Set if this is only the place of a plain write that waits behind a latch.</summary>
    public PendingWrite? Waiting { get; init; }

    /// <summary>Whether it belongs to a cut, and so has all keys of the partition.</summary>
    public bool IsCut { get; init; }

    public Term Term { get; set; }

    public long QueuedNs { get; set; }

    /// <summary>What its write takes of the shard's window while it is computed. A latch that must wait returns it.</summary>
    public long WindowCost { get; set; }

    /// <summary>The round of read confirmations that it has joined while it waited, or 0.</summary>
    public ulong Round { get; set; }

    public bool IsGranted { get; set; }

    public bool IsReleased { get; set; }

    /// <summary>An earlier latch on the same keys, as of the last look.</summary>
    public Latch? Blocker { get; set; }

    /// <summary>The last entry that writes one of the keys. Null until there is no earlier latch.</summary>
    public LogIndex? LastConflict { get; set; }

    /// <summary>Whether one of its single keys was in conflict with one in the queue, when it arrived.</summary>
    public bool SharesKey { get; set; }

    /// <summary>Whether it reads more than single keys.</summary>
    public bool ReadsRanges => Reads is not { HasRanges: false };

    public bool WaitsFor(Latch earlier) => Overlap(Reads, earlier.Writes) || Overlap(Writes, earlier.Reads);

    /// <inheritdoc cref="KeySet.Contains"/>
    public bool DependsOn(ReadOnlySpan<byte> key, bool mayShareKey)
    {
        if (Reads?.Contains(key, mayShareKey) == true) return true;
        // No call depends on the partition's other keys, so their writes must not wait behind a queue of calls.
        return IsCut || (Reads is null && EtcdKeys.Contains(key));
    }

    private bool Overlap(KeySet? own, KeySet? other) => own is null || other is null || own.Overlaps(other, SharesKey);
}
