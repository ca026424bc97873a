using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>
/// The newest revision that the client has written or read in each partition. Sent along with local reads, it gives read-your-writes and monotonic reads
/// whichever replica answers (Terry et al., "Session Guarantees for Weakly Consistent Replicated Data", 1994).
/// </summary>
internal sealed class Session(UInt128 clusterId, int partitionCount)
{
    private const int Stripes = 64;
    private readonly WireRevision[] _newest = new WireRevision[partitionCount];
    private readonly Lock[] _gates = [.. Enumerable.Range(0, Math.Min(Stripes, partitionCount)).Select(_ => new Lock())];

    /// <summary>Whether the revisions belong to this cluster. Another cluster behind the same addresses may never reach them.</summary>
    public bool Fits(TopologyReply topology) => topology.ClusterId == clusterId && topology.PartitionCount == partitionCount;

    public WireRevision Newest(ushort partition)
    {
        if (partition >= _newest.Length) return WireRevision.None;
        lock (_gates[partition % _gates.Length]) return _newest[partition];
    }

    public void Observe(ushort partition, in WireRevision revision)
    {
        // A detached write has no log index. Other nodes could not answer until its node is back, which may be never.
        if (revision.Index == 0 || partition >= _newest.Length) return;
        lock (_gates[partition % _gates.Length])
        {
            _newest[partition] = Newer(revision, _newest[partition]);
        }
    }

    public static WireRevision Newer(in WireRevision a, in WireRevision b) => IsNewer(a, b) ? a : b;

    private static bool IsNewer(in WireRevision a, in WireRevision b)
    {
        if (a.Term != b.Term) return a.Term > b.Term;
        if (a.Index != b.Index) return a.Index > b.Index;
        return a.Ticks > b.Ticks;
    }
}
