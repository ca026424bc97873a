using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation.Coordination;

/// <summary>What watchers, holders and their writers have seen. Times are in milliseconds of the world.</summary>
internal sealed class CoordinationHistory
{
    /// <summary>All their keys begin with this. The checks of the other clients ignore these keys.</summary>
    public const string Prefix = "zw";

    public List<ToldWrite> Writes { get; } = [];

    public List<SeenWatch> Watches { get; } = [];

    public List<HeldLease> Leases { get; } = [];
}

/// <summary>One reply that has told the outcome of a strong write with an idempotency id.</summary>
/// <param name="Results">Empty if the write has failed.</param>
internal sealed record ToldWrite(string Id, ushort Partition, long AtMs, KvError Error, WriteResult[] Results)
{
    public ulong Index => Results is [var first, ..] ? first.Revision.Index : 0;
}

/// <summary>One watch, from its start to its end.</summary>
internal sealed record SeenWatch(string Prefix, WatchOptions Options, long StartedMs)
{
    /// <summary>Whether its client takes each update at once, and has a good connection.</summary>
    public required bool IsPrompt { get; init; }

    public long EndedMs { get; set; } = long.MaxValue;

    public List<SeenUpdate> Updates { get; } = [];

    public bool Covers(string key) => Options.IsKey ? key == Prefix : key.StartsWith(Prefix, StringComparison.Ordinal);

    public override string ToString() => $"the watch of {(Options.IsKey ? "key" : "prefix")} '{Prefix}' since {StartedMs} ms";
}

/// <param name="Update">Null if a listing has changed nothing.</param>
/// <param name="Listed">The partitions that have got a page of a listing since the update before.</param>
internal sealed record SeenUpdate(long AtMs, WatchUpdate? Update, HashSet<ushort> Listed);

/// <summary>A lease, as its holder sees it.</summary>
/// <param name="GrantedMs">When the holder was told of the grant.</param>
internal sealed record HeldLease(ulong Id, string Name, long TtlMs, long GrantedMs)
{
    /// <summary>The latest time until which the holder has relied on the lease.</summary>
    public long KillAtMs { get; set; }

    /// <summary>When the holder stopped renewing it.</summary>
    public long StoppedMs { get; set; } = long.MaxValue;

    /// <summary>When the holder asked for its revocation.</summary>
    public long ReleasedMs { get; set; } = long.MaxValue;

    /// <summary>Whether the holder renews it through any outage, and has a good connection.</summary>
    public bool IsPersistent { get; init; }

    /// <summary>The write that acquired a lock. Null for another lease.</summary>
    public ToldWrite? Lock { get; init; }

    /// <summary>The indexes of the writes that checked this lock, and took effect.</summary>
    public List<ulong> CheckedWrites { get; } = [];

    public override string ToString() => $"lease {Id:x16} of '{Name}' ({TtlMs} ms)";
}
