using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Etcd.Watching;

/// <summary>Divides changes into responses.</summary>
internal static class WatchResponses
{
    /// <summary>A response of a watch that catches up has several revisions, up to this size.</summary>
    private const int BatchBytes = 64 << 10;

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
                if (isBoundary ? isLive || bytes + size > BatchBytes : watch.TakesFragments && bytes + size > CallCheck.MaxRequestBytes)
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
