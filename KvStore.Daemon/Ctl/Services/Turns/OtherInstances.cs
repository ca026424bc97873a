using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Services.Turns;

/// <summary>What one process learns from the reports of the others that watch its first prefix.</summary>
/// <param name="reply">With the times of a message.</param>
internal sealed class OtherInstances(ServiceProcess self, IReadOnlyList<ServiceSource> sources, ServicesReply reply)
{
    public bool AwaitTurn => reply.Reports.Any(received => received.IsRecent(0)
        && received.Report.Has(ServiceMarks.AwaitsTurn) && received.Report.Process.Service == self.Service
        && received.Report.Process.Id != self.Id);

    /// <summary>Whether another instance of the service has had the long trial with these records.</summary>
    public bool HaveLastedWith(RecordDigest[] digests) => CurrentWith(digests)
        .Any(report => report.Has(ServiceMarks.HasLasted) && report.Process.Service == self.Service);

    /// <summary>Whether the same program has passed a trial with these records under a lock.</summary>
    public bool HasHolderProven(RecordDigest[] digests) => CurrentWith(digests)
        .Any(report => !report.Has(ServiceMarks.IsStandby) && report.Process.Program == self.Program);

    /// <summary>A report that has reached a majority is known to at least one node of any other majority.</summary>
    public bool HasEnded(ServiceProcess process) =>
        reply.Reports.FirstOrDefault(received => received.Report.Process.Id == process.Id) is { } last
            ? last.Report.HasEnded || !last.IsRecent(0)
            : 2 * reply.Nodes.Count(node => node.Coverage == ReportCoverage.Complete) > reply.Nodes.Count;

    /// <summary>Whether a process was stopped, or was lost while it only blocked, and has no successor.</summary>
    public bool HasRetired(ServiceProcess process) => reply.Reports.Any(received =>
        received.Report.Process.Id == process.Id
        && (received.Report.State == ServiceState.Stopped || received.Report.Has(ServiceMarks.IsUnhealthy))
        && !reply.Reports.Any(namesake => namesake.Name == received.Name && namesake.IsRecent(0)));

    /// <summary>Each host may have further prefixes of its own.</summary>
    private IEnumerable<ServiceReport> CurrentWith(RecordDigest[] digests) =>
        from received in reply.Reports
        let report = received.Report
        where received.IsRecent(0) && report.State == ServiceState.Current && report.Process.Id != self.Id
        let shared = report.Sources.Join(
            sources.Zip(digests), other => other.Source, own => own.First, (other, own) => other.Digest == own.Second)
        where shared.Any() && shared.All(isEqual => isEqual)
        select report;
}
