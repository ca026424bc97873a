using System.Text;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Diagnose.Doctor;

/// <summary>The exit status and the line that Nagios, Icinga and their relatives take from a plugin.</summary>
internal sealed record MonitoringState(int Code, string Sentence, string PerformanceData = "")
{
    public const int Ok = 0;
    public const int Warning = 1;
    public const int Critical = 2;
    public const int Unknown = 3;

    private static readonly string[] s_words = ["OK", "WARNING", "CRITICAL", "UNKNOWN"];

    /// <summary>What the plugin prints. A bar would end the sentence and begin the performance data.</summary>
    public string Line => $"KVD {s_words[Code]}: {Sentence.Replace('|', '/')}{(PerformanceData.Length > 0 ? " | " : "")}{PerformanceData}\n";

    /// <param name="snapshotAge">The newest nightly snapshot must not be older. Null: there need not be any.</param>
    /// <param name="isEmpty">Whether the cluster has no data, and so needs no restore point.</param>
    public static MonitoringState Of(
        ClusterHealth cluster, TimeSpan? snapshotAge, DateTimeOffset now, bool isEmpty = false)
    {
        var code = cluster.Level switch { HealthLevel.Healthy => Ok, HealthLevel.Degraded => Warning, _ => Critical };
        var age = SnapshotAge.Of(cluster, now);
        var isLate = snapshotAge is { } most && (age is null || age > most);
        var sentence = isLate ? $"{cluster.Sentence}; {SnapshotAge.Describe(age)}" : cluster.Sentence;
        var problems = BackupProblem.Of(cluster).Select(problem => problem.What).ToList();
        if (!isLate && !isEmpty && BackupDiagnosis.LackOf(cluster, snapshotAge) is { } lack) problems.Add(lack);
        problems.AddRange(cluster.Expiries.Select(expiry => expiry.What));
        if (cluster.Topology.IsPaused) problems.Add(StatusDocument.Paused);
        if (isLate || problems.Count > 0 || cluster.ExpiresLate) code = Math.Max(code, Warning);
        return new(code, string.Join(". ", problems.Prepend(sentence)), PerformanceDataOf(cluster, age, snapshotAge));
    }

    /// <summary>Returns the state for a cluster whose status could not be fetched.</summary>
    public static MonitoringState Of(RequestError failure) =>
        new(failure.Code is KvError.Unauthorized or KvError.NotInitialized ? Unknown : Critical, failure.Message);

    /// <summary>Adds the findings about services. A remark leaves the code as it is.</summary>
    public MonitoringState With(IReadOnlyList<DoctorFinding> services) => services is [] ? this : this with
    {
        Code = services.All(finding => finding.IsRemark) ? Code : Math.Max(Code, Warning),
        Sentence = string.Join(". ", [Sentence, .. services.Select(finding => finding.What), "See 'kvctl services'"]),
    };

    /// <summary>label=value[unit];warning;critical;least;most. A limit `N:` alerts below N.</summary>
    private static string PerformanceDataOf(ClusterHealth cluster, TimeSpan? age, TimeSpan? most)
    {
        var text = new StringBuilder();
        text.Append(HumanText.Invariant($"nodes_up={cluster.Members.Count(member => member.Status is not null)};;;0;{cluster.Members.Count}"));
        text.Append(HumanText.Invariant($" without_primary={cluster.WithoutPrimary};;;0;{cluster.Topology.PartitionCount}"));
        text.Append(HumanText.Invariant($" lag={cluster.Members.Max(member => member.LagMs) / 1000.0}s"));
        if (age is { } known)
            text.Append(HumanText.Invariant($" snapshot_age={(long)known.TotalSeconds}s;{(most is { } limit ? (long)limit.TotalSeconds : "")}"));
        if (LastCopy.Newest(cluster)?.Age is { } copied)
            text.Append(HumanText.Invariant($" copy_age={(long)copied.TotalSeconds}s"));
        foreach (var member in cluster.Members)
        {
            if (member.Status is not { } status) continue;
            text.Append(HumanText.Invariant($" fsync_{member.Member.Name}={status.FsyncP95Us}us"));
            text.Append(HumanText.Invariant($" free_{member.Member.Name}={status.FreeBytes}B;;{status.ReserveBytes}:"));
        }

        return text.ToString();
    }
}
