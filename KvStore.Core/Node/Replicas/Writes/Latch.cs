using KvStore.Core.Primitives;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Replicas.Writes;

/// <summary>The claim of a computed write on the keys that it reads or writes. <see cref="Latches"/> explains it. Only the shard changes it.</summary>
/// <param name="ranges">Null for all of etcd's keys.</param>
internal sealed class Latch(IReadOnlyList<KeyRange>? ranges, long deadlineNs)
{
    /// <summary>The keys on whose records the result depends. Null for all.</summary>
    public IReadOnlyList<KeyRange>? Reads { get; init; } = ranges;

    /// <summary>The keys that it may write. Null for all.</summary>
    public IReadOnlyList<KeyRange>? Writes { get; } = ranges;

    public long DeadlineNs => deadlineNs;

    /// <summary>Runs on the shard's thread. The owner must then post a write that names the latch, or release it.</summary>
    public Action<Latch>? Granted { get; init; }

    /// <summary>Runs instead of <see cref="Granted"/>.</summary>
    public Action<WriteVerdict>? Refused { get; init; }

    /// <summary>Set if this is only the place of a plain write that waits behind a latch.</summary>
    public PendingWrite? Waiting { get; init; }

    /// <summary>Whether it belongs to a cut, and so has all keys of the partition.</summary>
    public bool IsCut { get; init; }

    public Term Term { get; set; }

    public long QueuedNs { get; set; }

    /// <summary>The round of read confirmations that it has joined while it waited, or 0.</summary>
    public ulong Round { get; set; }

    public bool IsGranted { get; set; }

    public bool IsReleased { get; set; }

    /// <summary>An earlier latch on the same keys, as of the last look.</summary>
    public Latch? Blocker { get; set; }

    /// <summary>The last entry that writes one of the keys. Null until there is no earlier latch.</summary>
    public LogIndex? LastConflict { get; set; }

    public bool Overlaps(Latch other) => Overlap(Reads, other.Writes) || Overlap(Writes, other.Reads);

    public bool DependsOn(ReadOnlySpan<byte> key)
    {
        for (var i = 0; i < Reads?.Count; i++)
            if (Reads[i].Contains(key)) return true;
        // No call depends on the partition's other keys, so their writes must not wait behind a queue of calls.
        return IsCut || (Reads is null && EtcdKeys.Contains(key));
    }

    /// <summary>Replaces many ranges by one around them all, because latches are compared in pairs.</summary>
    public static IReadOnlyList<KeyRange> Bounded(List<KeyRange> ranges) => ranges.Count <= 8 ? ranges
        : [new KeyRange(ranges.Select(range => range.Start).Min(KeyComparer.Instance), ranges.Select(range => range.End).Max(KeyComparer.Instance))];

    private static bool Overlap(IReadOnlyList<KeyRange>? some, IReadOnlyList<KeyRange>? others)
    {
        if (some is null || others is null) return true;
        for (var i = 0; i < some.Count; i++)
            for (var j = 0; j < others.Count; j++)
                if (some[i].Overlaps(others[j])) return true;
        return false;
    }
}
