using KvStore.Bench.Peers.Kvd;

namespace KvStore.Bench.Peers;

/// <summary>What `peers` measures and for how long.</summary>
internal sealed record PeersOptions
{
    public required int Rounds { get; init; }

    /// <summary>The length of a window with several clients. One client's is half as long, because it has no queues that must fill.</summary>
    public required TimeSpan Window { get; init; }

    public required IReadOnlyList<int> ClientCounts { get; init; }

    /// <summary>Names of <see cref="Processes.StoreCatalog.Names"/>.</summary>
    public required IReadOnlyList<string> Stores { get; init; }

    public required KeySpace Keys { get; init; }

    /// <summary>Another build of kvd, to compare with.</summary>
    public KvdBinary? Baseline { get; init; }
}
