using KvStore.Protocol.Services;

namespace KvStore.Core.Rollouts;

/// <summary>What the caller wants to have confirmed.</summary>
/// <param name="Prefix">Only the sources that overlap it are judged.</param>
/// <param name="MinServices">
/// So many confirmed processes must run together. Null if the caller does not know: then one.
/// </param>
/// <param name="IgnoresLost">Whether a process may vanish without a successor.</param>
internal sealed record RolloutGoal(byte[] Prefix, int? MinServices = null, bool IgnoresLost = false)
{
    /// <summary>If there are any, only these services count, and each must run.</summary>
    public IReadOnlyList<string> Names { get; init; } = [];

    /// <summary>The <see cref="ReceivedReport.Name"/> of services that are judged although they do not count.</summary>
    public IReadOnlySet<ulong> Others { get; init; } = new HashSet<ulong>();

    /// <summary>The services before a deploy. Those that ran then must run afterwards.</summary>
    public IReadOnlyList<ServiceRow> Before { get; init; } = [];

    public bool Judges(ReceivedReport received) => Covers(received.Report.Process) || Others.Contains(received.Name);

    public bool Covers(ServiceProcess process) => Names.Count == 0 || Names.Any(process.IsCalled);
}
