using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Shared.Queries;

internal static class DataSurvey
{
    /// <summary>
    /// Whether the cluster has a record that a snapshot would hold. Records with a lease do not count: running services
    /// take their locks and register as soon as they reach a new cluster.
    /// </summary>
    public static async Task<bool> HoldsDataAsync(KvClient client, CtlContext context)
    {
        var request = new ScanRequest { Consistency = ReadConsistency.Quorum, KeysOnly = true, LimitRecords = 100 };
        return await client.ScanAsync(request, context.Interrupted)
            .AnyAsync(page => page.Records.Any(record => record.Lease == 0), context.Interrupted);
    }
}
