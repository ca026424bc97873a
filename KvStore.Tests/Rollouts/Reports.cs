using System.Text;
using KvStore.Core.Rollouts;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;

namespace KvStore.Tests.Rollouts;

/// <summary>Builds reports for tests.</summary>
internal static class Reports
{
    public static ServicesDocument Document => new(
        new RolloutJudge(new(Source("a/").Prefix)).Judge(Reply(
            Of(1, "a/") with { IsUnsaved = true },
            Of(2, "a/", "b/").Next(ServiceMarks.None) with { State = ServiceState.Trial },
            Of(3, "a/").Next(ServiceMarks.HasFailed) with
            {
                State = ServiceState.Rejected,
                Reason = "exited with status 1; changed: \e[2J\nPORT",
            })),
        NodeNames.Numbers);

    public static ServiceSource Source(string prefix) => new(Encoding.UTF8.GetBytes(prefix));

    /// <summary>The first report of a process on a host of its own, which runs with no records.</summary>
    public static ServiceReport Of(int process, params string[] prefixes) => new ServiceReport(
        new((ulong)process, $"host{process}", "shop.service", "shop", Boot: (ulong)process, StartedMs: 0), Sequence: 0,
        TimeMs: 60_000, ServiceState.Current, IsUnsaved: false, Reason: "",
        [.. prefixes.Select(prefix => (Source(prefix), RecordDigest.Of([])))]).Next(ServiceMarks.HasPassed);

    /// <summary>The answer of three nodes that have just got these reports.</summary>
    public static ServicesReply Reply(params ServiceReport[] reports) => new(
        [.. reports.Select(report => ReceivedReport.Of("shop", report, nowMs: 0))],
        [(1, ReportCoverage.Complete), (2, ReportCoverage.Complete), (3, ReportCoverage.Complete)]);

    public static AccessToken Token(AccessRole role) => new("deploy", role) { Hash = AccessToken.HashOf([1]) };

    public static AccessToken Reader(string prefix) => Token(AccessRole.Read) with { Prefixes = [Source(prefix).Prefix] };

    /// <summary>Judges one reply. The cluster has no records.</summary>
    public static RolloutVerdict Judge(this RolloutJudge rollout, ServicesReply reply, long nowMs = 0)
    {
        rollout.OnReply(reply, nowMs);
        foreach (var source in rollout.UnreadSources) rollout.OnRead(source, RecordDigest.Of([]));
        return rollout.Judge();
    }
}
