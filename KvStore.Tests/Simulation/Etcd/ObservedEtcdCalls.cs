using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>An answered read of the history.</summary>
internal sealed record SeenPage(HistoryRequest Request, HistoryReply Reply, long InvokedNs, long CompletedNs, Known Before)
{
    /// <summary>Whether a deposed primary may have sent it. Its rows are right, but there may be newer ones.</summary>
    public bool MayBeUnconfirmed => Request.WaitMs > 0 && Reply.Current >= Request.Revision && Reply.Oldest == 0;

    public override string ToString() => $"the page {(Request.IsAt ? "at" : "from")} {(Request.IsLogIndex ? "index" : "revision")} {Request.Revision} "
        + $"({InvokedNs / 1_000_000} to {CompletedNs / 1_000_000} ms after {Before}; current {Reply.Current}, compacted {Reply.Compacted}, next {Reply.Next}, "
        + $"oldest {Reply.Oldest})";
}

/// <summary>What the clients of the etcd keys have seen so far.</summary>
internal sealed class ObservedEtcdCalls
{
    /// <summary>In the order of their invocations.</summary>
    public List<SeenCall> Calls { get; } = [];

    public List<SeenPage> Pages { get; } = [];

    /// <summary>The highest revision that each node has shown.</summary>
    public Dictionary<int, long> Shown { get; } = [];

    public Known Known { get; private set; } = new(Revision: 1, Compacted: 0);

    public void OnShown(int node, long revision) => Shown[node] = Math.Max(Shown.GetValueOrDefault(node), revision);

    public void Learn(long revision, long compacted) => Known = new Known(Math.Max(Known.Revision, revision), Math.Max(Known.Compacted, compacted));

    /// <summary>The highest revision at which the history may have been compacted by some time.</summary>
    public long MostCompactedBy(long atNs) =>
        Calls.Where(seen => seen.Call.Compact is not null && !seen.IsRefused && seen.InvokedNs <= atNs).Max(seen => (long?)seen.Call.Compact.Revision) ?? 0;
}
