using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Shared.Plans;

/// <summary>What a <see cref="PlanRun"/> has written.</summary>
/// <param name="Applied">See <see cref="ConditionalBatches.Applied"/>.</param>
/// <param name="UndoText">The line with the command that reverts it, or empty.</param>
internal sealed record PlanOutcome(
    PlanDocument Result, IReadOnlyList<(WriteOperation Write, WireRevision Revision)> Applied, string UndoText);
