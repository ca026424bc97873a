using KvStore.Protocol.Services;

namespace KvStore.Core.Rollouts;

/// <summary>Why a rollout is not confirmed. The most fundamental one comes first.</summary>
internal enum RolloutProblem
{
    NoMajority,

    /// <summary>A majority answers, but not all of it has run long enough.</summary>
    NodesStarting,

    /// <summary>The token may not read all judged prefixes.</summary>
    Restricted,

    ReportsDropped,

    /// <summary>The records of a judged prefix could not be read.</summary>
    RecordsUnread,

    /// <summary>A service has rejected its records, has ended in its trial with them, or has just exited.</summary>
    Failed,

    /// <summary>A service is in its trial, is behind, has not reported during the wait, or has just stopped.</summary>
    Pending,

    /// <summary>A service is silent or has exited, and no process has replaced it.</summary>
    Lost,

    NoServices,

    TooFewServices,
}

/// <summary>One process in a verdict.</summary>
/// <param name="Name">See <see cref="ReceivedReport.Name"/>.</param>
/// <param name="State">The reported state, corrected by the cluster's records and the report's age.</param>
/// <param name="Problem">How it keeps the rollout from being confirmed, if it does.</param>
internal sealed record ServiceRow(
    string Token, ulong Name, ServiceReport Report, long AgeMs, ServiceState State, bool IsConfirmed,
    RolloutProblem? Problem)
{
    public bool IsRunning => State < ServiceState.Stopped;
}

/// <summary>The state of a rollout at one moment.</summary>
/// <param name="Confirmed">How many confirmed processes run together.</param>
/// <param name="IsFinal">Whether a longer wait is pointless.</param>
internal sealed record RolloutVerdict(
    RolloutGoal Goal, IReadOnlyList<ServiceRow> Services, IReadOnlyList<(ushort Node, ReportCoverage Coverage)> Nodes,
    IReadOnlyList<RolloutProblem> Problems, int Confirmed, bool IsFinal)
{
    /// <summary>Whether only reports from after the question have confirmed.</summary>
    public bool HasWaited { get; init; }

    /// <summary>The names of the goal that no confirmed process has.</summary>
    public IReadOnlyList<string> AbsentNames { get; init; } = [];

    /// <summary>The services that have fewer instances than before the deploy.</summary>
    public IReadOnlyList<string> Shrunk { get; init; } = [];

    /// <summary>The last answer of the nodes, also with the services that the goal's names leave out.</summary>
    public IReadOnlyList<ReceivedReport> Reports { get; init; } = [];

    /// <summary>The failures with the latest records that a longer wait would not end.</summary>
    public IReadOnlyList<ReceivedReport> FinalFailures { get; init; } = [];

    public bool IsConfirmed => Problems.Count == 0;
}
