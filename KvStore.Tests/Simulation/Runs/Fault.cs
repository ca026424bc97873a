using System.Globalization;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>The kinds of fault.</summary>
internal enum FaultKind
{
    /// <summary>Power cut of a node; it starts again at the end.</summary>
    PowerCut,

    /// <summary>Power cut of all nodes at once.</summary>
    PowerCutOfAll,

    /// <summary>The power goes off in the middle of an I/O call, <see cref="Fault.Amount"/> calls from now.</summary>
    PowerCutInCall,

    /// <summary>The node is killed and started at once, and the power goes off in the middle of its start, <see cref="Fault.Amount"/> calls into it.</summary>
    PowerCutInStart,

    /// <summary>
    /// The power goes off just after the node has sent a Raft message, when it has most to lose. <see cref="Fault.Amount"/> is the type of the Raft message, 0
    /// for any.
    /// </summary>
    PowerCutWhenSaid,

    /// <summary>The power goes off just after the node has acknowledged a write to its client.</summary>
    PowerCutWhenAnswered,

    /// <summary>kill -9: nothing that was written is lost.</summary>
    Kill,

    /// <summary>The same every <see cref="Fault.Amount"/> ms; the node is up for three quarters of that.</summary>
    KillStorm,

    /// <summary>The node hands over what it leads, as before an orderly stop, and is killed <see cref="Fault.Amount"/> ms later.</summary>
    Leave,

    /// <summary>SIGSTOP, and SIGCONT at the end.</summary>
    Pause,

    /// <summary>The wall clock is off by <see cref="Fault.Amount"/> ms until the end.</summary>
    WallClock,

    /// <summary>The node's time runs faster or slower by <see cref="Fault.Amount"/> millionths.</summary>
    Drift,

    /// <summary>A node is cut off from all others in both directions.</summary>
    Isolate,

    /// <summary>A node's heartbeats stop and no peer reaches it. The rest of it keeps working, and clients reach it.</summary>
    StuckHeart,

    /// <summary>Two groups that do not reach each other: bit n of <see cref="Fault.Amount"/> says in which node n is.</summary>
    Split,

    /// <summary>Two nodes do not reach each other; others reach both.</summary>
    Cut,

    /// <summary>The same, cut and restored every <see cref="Fault.Amount"/> ms.</summary>
    Flap,

    /// <summary>What the first node sends to the other arrives only at the end.</summary>
    OneWay,

    /// <summary>One of <see cref="Fault.Amount"/> frames is lost, wherever it goes.</summary>
    Loss,

    /// <summary>One of <see cref="Fault.Amount"/> frames of the consensus arrives once more, later.</summary>
    Repeat,

    /// <summary>Everything to and from a node takes <see cref="Fault.Amount"/> ms longer.</summary>
    SlowLink,

    /// <summary>The same on one lane only, <see cref="Fault.Other"/>: what was sent later on another comes first.</summary>
    SlowLane,

    /// <summary>A node's links carry <see cref="Fault.Amount"/> KiB in a second.</summary>
    Narrow,

    /// <summary>Each work item of the node's disk takes <see cref="Fault.Amount"/> ms longer.</summary>
    SlowDisk,

    /// <summary>Each sync of the WAL takes <see cref="Fault.Amount"/> ms longer. Reads and flushes are as fast as ever.</summary>
    SlowSync,

    /// <summary>The disk completes no call until the end.</summary>
    HungDisk,

    /// <summary>
    /// Only the WAL hangs, and a flush begins halfway. At the end the power goes off, for <see cref="Fault.Amount"/> ms.
    /// </summary>
    HungWal,

    /// <summary>The disk has <see cref="Fault.Amount"/> KiB left.</summary>
    FullDisk,

    /// <summary>A write fails once, <see cref="Fault.Amount"/> writes from now.</summary>
    WriteError,

    /// <summary>The same for a sync.</summary>
    SyncError,

    /// <summary>The same for a read.</summary>
    ReadError,

    /// <summary>Every call fails until the end.</summary>
    DeadDisk,

    /// <summary>No fault, but it moves everything that is in memory to tables.</summary>
    Flush,

    /// <summary>A bit of a table changes.</summary>
    BitRot,

    /// <summary>
    /// A bit of the log changes while the node is down, well before the log's end, so what stands behind it shows that it was durable. The
    /// node must not start any more, because it has lost acknowledged state.
    /// </summary>
    LogRot,

    /// <summary>The same for the manifest, or of the file that names it; wherever it changes, the node must not start on less than it had.</summary>
    ManifestRot,

    /// <summary>
    /// No fault: from now on a partition is to be on three nodes that <see cref="Fault.Amount"/> draws. Each node learns of it at another moment.
    /// </summary>
    Move,

    /// <summary>
    /// No fault: an operator wants the <see cref="MemberChange"/> that <see cref="Fault.Other"/> names. <see cref="Fault.Amount"/> draws which node.
    /// </summary>
    ChangeMembers,

    /// <summary>A host is to have an empty disk instead of its own. The operator asks the cluster first, while the node is down.</summary>
    BeginRejoin,

    /// <summary>Power cut of a node that plays the <see cref="MovePart"/> that <see cref="Fault.Other"/> names in a move in progress.</summary>
    PowerCutInMove,

    /// <summary>
    /// No fault: all clocks move forward by <see cref="Fault.Amount"/> seconds. Only aged seeds have this and the
    /// next three kinds.
    /// </summary>
    Skip,

    /// <summary>The same within the node's next write to its disk, so that a work item sees the time pass.</summary>
    SkipInWrite,

    /// <summary>The host sleeps while others run. Halfway, <see cref="Fault.Amount"/> seconds are skipped.</summary>
    Suspension,

    /// <summary>
    /// The host loses power, and boots with a wall clock that is <see cref="Fault.Amount"/> seconds behind, or at 1970
    /// if that is 0. The clock is corrected at the end.
    /// </summary>
    StaleBoot,

    /// <summary>
    /// Clients write more than the disks take, until the end. <see cref="Fault.Amount"/> draws the
    /// <see cref="Floods.FloodShape"/>. Only flood seeds have this and the next kind.
    /// </summary>
    Flood,

    /// <summary>The same for a moment, with no more writes than the disks take within a deadline.</summary>
    Burst,
}

/// <summary>One fault of a plan.</summary>
/// <param name="AtMs">Milliseconds after the beginning of the run.</param>
/// <param name="DurationMs">How long it lasts.</param>
/// <param name="Node">From 1.</param>
/// <param name="Other">The second node, where there is one, or the lane, the change or the part.</param>
/// <param name="Amount">See <see cref="FaultKind"/>.</param>
internal readonly record struct Fault(int AtMs, int DurationMs, FaultKind Kind, int Node, int Other = 0, int Amount = 0)
{
    /// <summary>Whether an operator does it on purpose. Such a change weakens no guarantee.</summary>
    public bool IsPlanned => Kind is FaultKind.Move or FaultKind.ChangeMembers or FaultKind.Flush or FaultKind.Skip;

    public bool IsLoad => Kind is FaultKind.Flood or FaultKind.Burst;

    /// <summary>Happens to <see cref="Node"/>.</summary>
    public bool IsOfOneNode =>
        !IsLoad && Kind is not (FaultKind.Move or FaultKind.ChangeMembers or FaultKind.PowerCutInMove);

    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"{AtMs} ms, for {DurationMs} ms: {Kind} n{Node}{(Other == 0 ? "" : $" n{Other}")}{(Amount == 0 ? "" : $" ({Amount})")}");
}
