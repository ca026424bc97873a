using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Listeners;

namespace KvStore.Daemon.Etcd;

/// <summary>
/// Limits the overloaded flow of a gRPC connection to the writes that keep the node busy. Kestrel pools only 100 streams,
/// so with a full window of writes, garbage collection would take a quarter of the CPU time. Any thread.
/// </summary>
/// <remarks>
/// The limit would also refuse a load that fits into the full window, and those refusals would prolong the overload
/// forever. So the limit lapses after a few seconds, and returns only if the flow fills the window again.
/// </remarks>
internal sealed class OverloadWindow
{
    private const long LimitLastsNs = 4_000_000_000;

    private readonly Lock _gate = new();
    private WriteFlow _flow;
    private long _overloadEndsNs = long.MinValue;
    private long _limitEndsNs;

    /// <summary>Returns true if the flow's next write must be refused.</summary>
    /// <param name="isExcess">Whether the flow is overloaded, and has filled the listener's window.</param>
    public bool TryShed(in WriteFlow flow, bool isExcess, ListenerAdmission admission)
    {
        lock (_gate)
        {
            var nowNs = admission.NowNs;
            var isOverloaded = nowNs < _overloadEndsNs && flow == _flow;
            if (isExcess || (isOverloaded && admission.IsFull(flow))) (_flow, _limitEndsNs) = (flow, nowNs + LimitLastsNs);
            else if (!isOverloaded || nowNs >= _limitEndsNs || !admission.HasSufficientWrites(flow)) return false;
            _overloadEndsNs = nowNs + RefusalPeriod.MaxGapNs;
            return true;
        }
    }
}
