using KvStore.Protocol.Client;
using KvStore.Protocol.Services;

namespace KvStore.Core.Rollouts;

/// <summary>The digests that the records of one source have had since a quorum read.</summary>
internal sealed class DigestHistory
{
    /// <summary>About 1 MiB. A service that lags by more changes counts as behind.</summary>
    private const int MaxDigests = 20_000;

    private readonly HashSet<RecordDigest> _all = [];
    private readonly Queue<RecordDigest> _order = [];

    public DigestHistory(RecordDigest first) => Add(first);

    public RecordDigest Latest { get; private set; }

    public bool Contains(RecordDigest digest) => _all.Contains(digest);

    /// <summary>
    /// Adds the state after each commit, because a service's watch may group the commits differently. A state within a
    /// batch or a gap never existed, and may equal one from before the quorum read.
    /// </summary>
    public void Follow(IReadOnlyList<WatchEvent> events)
    {
        var digest = Latest;
        for (var i = 0; i < events.Count; i++)
        {
            digest = digest.After(events[i]);
            if (i == events.Count - 1 || EndsCommit(events[i], events[i + 1])) Add(digest);
        }
    }

    private static bool EndsCommit(WatchEvent change, WatchEvent next) =>
        !change.IsGap && !change.Revision.IsNone && !next.Revision.IsNone && change.Revision.Index != next.Revision.Index;

    private void Add(RecordDigest digest)
    {
        if (_order.Count == MaxDigests) _all.Remove(_order.Dequeue());
        if (_all.Add(digest)) _order.Enqueue(digest);
        Latest = digest;
    }
}
