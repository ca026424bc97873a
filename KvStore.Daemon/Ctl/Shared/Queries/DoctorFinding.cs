namespace KvStore.Daemon.Ctl.Shared.Queries;

/// <summary>A risk that `kvctl doctor` reports. It need not have caused a failure yet.</summary>
/// <param name="What">A sentence without the full stop.</param>
/// <param name="Advice">What to do, as sentences.</param>
/// <param name="IsRemark">Whether it leaves the exit status as it is.</param>
internal sealed record DoctorFinding(string What, string Advice, bool IsRemark = false);
