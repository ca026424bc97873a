using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Etcd.Watching;

/// <summary>Divides changes into responses.</summary>
internal static class WatchResponses
{
    /// <summary>A response of a watch that catches up has several revisions, up to this size.</summary>
    private const int BatchBytes = 64 << 10;

    /// <summary>A revision may change a key twice. The previous record of both events is then the one from before the revision, as in etcd.</summary>
    public static HistoryReply AsEvents(HistoryReply page)
    {
        var changes = page.Changes.ToArray();
        Dictionary<ReadOnlyMemory<byte>, HistoryRecord?>? before = null;
        for (var i = 0; i < changes.Length; i++)
        {
            var (change, revision) = (changes[i], changes[i].Record.ModRevision);
            var continues = i > 0 && changes[i - 1].Record.ModRevision == revision;
            if (!continues) before = i + 1 < changes.Length && changes[i + 1].Record.ModRevision == revision ? new(KeyComparer.Instance) : null;
            if (before?.TryAdd(change.Key, change.Previous) == false && change.Previous is not null) changes[i] = change with { Previous = before[change.Key] };
        }

        return page with { Changes = changes };
    }

    /// <summary>Returns responses without headers. Only a watch that takes fragments gets a revision in several.</summary>
    /// <param name="isLive">Whether each revision gets a response of its own, as from etcd while a watch is up to date.</param>
    public static IEnumerable<WatchResponse> Of(Watch watch, IEnumerable<HistoryChange> changes, bool isLive)
    {
        var (response, bytes) = (new WatchResponse { WatchId = watch.Id }, 0);
        foreach (var change in changes)
        {
            var next = watch.EventOf(change);
            var size = next.CalculateSize();
            if (response.Events is [.., var last])
            {
                var isBoundary = last.Kv.ModRevision != next.Kv.ModRevision;
                if (isBoundary ? isLive || bytes + size > BatchBytes : watch.TakesFragments && bytes + size > EtcdValidation.MaxRequestBytes)
                {
                    response.Fragment = !isBoundary;
                    yield return response;
                    (response, bytes) = (new WatchResponse { WatchId = watch.Id }, 0);
                }
            }

            response.Events.Add(next);
            bytes += size;
        }

        if (response.Events.Count > 0) yield return response;
    }
}
