using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Tracing.Runtime;
using KvStore.Daemon.Diagnostics;
using KvStore.Daemon.Listeners;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Hosting;

/// <summary>Records the node's requests and syncs in its metrics and traces.</summary>
/// <param name="traces">Null if the node exports none.</param>
internal sealed class MetricsObserver(NodeMetrics metrics, RequestSampler sampler, TraceExport? traces) : INodeObserver
{
    bool INodeObserver.ExportsTraces => traces is not null;

    void INodeObserver.OnTraced(TracedRequest request) => traces?.Add(request);

    ActivityReply INodeObserver.ReadActivity(ActivityFilter filter) => sampler.Read(filter);

    public void OnRequest(RequestKind kind, bool majority, KvError error, Outcome outcome, long durationNs)
    {
        var read = kind is RequestKind.Get or RequestKind.MultiGet or RequestKind.Scan;
        var mode = read ? (majority ? RequestMode.Quorum : RequestMode.Local) : majority ? RequestMode.Strong : RequestMode.Fast;
        metrics.ObserveRequest(kind, mode, ResultOf(error, outcome), durationNs);
    }

    public void OnSync(long durationNs, int records, int bytes) => metrics.ObserveWalSync(durationNs, records);

    /// <summary>A hung disk completes no sync that could be measured, so the report may already have a longer time.</summary>
    public StatusReply Complete(StatusReply report) => report with
    {
        FsyncP95Us = metrics.WalSyncQuantileNs(0.95) / 1000 is var usual && usual > report.FsyncP95Us ? (uint)usual : report.FsyncP95Us,
        BuildVersion = BuildInfo.Version,
        Traffic = metrics.Traffic,
        Counts = metrics.Counts,
    };

    private static RequestResult ResultOf(KvError error, Outcome outcome) => error switch
    {
        KvError.None => RequestResult.Ok,
        KvError.NotFound or KvError.LeaseGone => RequestResult.NotFound,
        KvError.ConditionFailed => RequestResult.ConditionFailed,
        _ when outcome == Outcome.Unknown => RequestResult.Unknown,
        _ => RequestResult.Refused,
    };
}
