using System.Globalization;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Health;

/// <summary>Derives the health of one member. Its peers' reports take precedence, because a failing node's own report is unreliable.</summary>
internal sealed class MemberHealth
{
    private const ulong StartupGraceMs = 5_000;

    /// <summary>Younger unmerged fast writes are normal after a failover.</summary>
    private const ulong UnmergedMs = 1_000;

    /// <summary>A hundred years. It caps the ages that other nodes report, which may have any value.</summary>
    internal const ulong MaxAgeMs = 100UL * 365 * 24 * 3_600_000;

    private static readonly Finding s_lostState = new(
        HealthState.Forgetful, "has lost acknowledged state",
        "It was started on an old copy of its data directory, or its disk lost synced data. "
        + "Start it: it rejoins with an empty store once the others no longer need its data.");

    /// <summary>A hung disk looks the same, until writes have waited for it.</summary>
    internal static readonly Finding SlowDisk = new(
        HealthState.Slow, "has a slow disk: fsync takes longer than 500 ms, or table writes hang",
        "Check what else uses the disk, and whether the disk is healthy.");

    /// <summary>The node can still make up a quorum, so hosts with unequal disks count as healthy.</summary>
    internal static readonly Finding SlowerDisk = new(
        HealthState.Balancing, "has a slow disk: fsync takes over four times as long as on its peers",
        $"Faster nodes take over its primaries. {SlowDisk.Advice}");

    private const string FreeDiskSpace = "Free some disk space there. The node then resumes automatically.";
    private const string MergedOnReconnect = "They are merged when it reconnects. Do not delete its data before that.";

    private readonly bool _isFull;
    private readonly Standing _standing;
    private bool _isAdviceDropped;

    /// <param name="answer">The member's own report.</param>
    /// <param name="seen">The reports about it from the peers that answered.</param>
    /// <param name="cutPeers">The names of the connected peers that miss its heartbeats.</param>
    internal MemberHealth(
        MemberAnswer answer, IReadOnlyCollection<PeerView> seen, IReadOnlyCollection<string> cutPeers,
        Standing standing)
    {
        (Member, Status, Failure, _isFull, HasOtherKey) = (answer.Member, answer.Status, answer.Failure, answer.IsFull, answer.HasOtherKey);
        (IsForeign, _standing) = (answer.IsForeign, standing);
        LagMs = seen.Count == 0 ? 0 : seen.Max(view => view.BehindMs);
        var found = Find(seen, cutPeers).OrderByDescending(finding => finding.State).ToList();
        var canCatchUp = !found.Any(finding => finding.State is HealthState.LinkCut or HealthState.Full or >= HealthState.NotStoring);
        Findings = [.. found.Select(finding => finding.State == HealthState.CatchingUp && !canCatchUp ? finding with { Advice = "" } : finding)];
    }

    public TopologyMember Member { get; }

    /// <summary>The member's own report. Null if it did not answer.</summary>
    public StatusReply? Status { get; }

    /// <summary>Why it did not answer.</summary>
    public string Failure { get; }

    /// <inheritdoc cref="MemberAnswer.HasOtherKey"/>
    public bool HasOtherKey { get; }

    /// <inheritdoc cref="MemberAnswer.IsForeign"/>
    internal bool IsForeign { get; }

    /// <summary>The replication lag: the age of the oldest entry that its replicas lack, or 0.</summary>
    public uint LagMs { get; }

    /// <summary>The findings about this member, worst first. Empty if it is healthy.</summary>
    public IReadOnlyList<Finding> Findings { get; private set; }

    public HealthState State => Findings.Count > 0 ? Findings[0].State : HealthState.Up;

    /// <summary>Whether this is the slot of a lost member, which a new node has to fill.</summary>
    public bool IsVacant => Member.State == MemberState.Vacant && State is HealthState.CutOff or HealthState.Down;

    /// <inheritdoc cref="NodeState.Forked"/>
    public bool IsForked => Status?.State == NodeState.Forked;

    /// <summary>Whether its replicas do not count, so that each of their partitions has one replica fewer.</summary>
    public bool IsMissing => State >= HealthState.Forgetful;

    /// <summary>Whether its replicas count towards the majority of a strong write.</summary>
    public bool IsStoring => State < HealthState.NotStoring;

    /// <summary>Whether clients could write to partitions that it led.</summary>
    public bool TakesWrites => !Findings.Any(finding => finding.State is HealthState.Outdated or HealthState.Full);

    /// <summary>Whether this member is healthy: it does not keep the cluster from tolerating the loss of any one node.</summary>
    public bool IsWell => State <= HealthState.Balancing;

    /// <inheritdoc cref="Standing.IsReleased"/>
    internal bool IsReleased => _standing.IsReleased;

    /// <summary>Whether it stays absent until an operator acts.</summary>
    internal bool IsReturnRefused => Member.IsAbsent && _standing.IsRefused;

    /// <summary>What happens next to its replicas, as sentences. Empty if nothing is known to happen.</summary>
    internal string RebuildNote => !_isAdviceDropped && (IsMissing || Member.IsAbsent) ? _standing.RebuildNote : "";

    /// <summary>The advice of its worst finding for several members at once, with NODE in place of its name.</summary>
    internal string SharedAdvice =>
        Findings[0] == _standing.Down(Member, Member.Name) ? _standing.Down(Member, "NODE").Advice : Findings[0].Advice;

    /// <summary>Drops advice that holds only while the others have a quorum. Without one, they cannot know either whether this member is down.</summary>
    internal void LeaveAdviceToCluster()
    {
        _isAdviceDropped = true;
        if (State is not (HealthState.Down or HealthState.Stranger) || IsVacant) return;
        var what = State == HealthState.Down ? "cannot be reached" : HasOtherKey ? "runs without its data, or with a different cluster key" : Findings[0].What;
        Findings = [new Finding(State, what), .. Findings.Skip(1)];
    }

    /// <summary>Whether the member has seen a different number of forced recoveries than the given topology version.</summary>
    internal bool DisagreesAboutForcedRecovery(ulong version) =>
        !IsVacant && Status is { TopologyVersion: > 0 and var own } && TopologyReply.AreParted(own, version);

    /// <summary>Reports that the member is on the other side of a mistaken forced recovery.</summary>
    internal void ReportSplitBrain()
    {
        _isAdviceDropped = true;
        Findings = [new Finding(State, "has run as a separate cluster since a 'kvctl cluster recover'", Remedy.SplitBrain)];
    }

    /// <summary>Drops advice that holds only after the operator has decided which side continues.</summary>
    internal void AwaitDecision()
    {
        _isAdviceDropped = true;
        if (Status?.State != NodeState.Superseded) Findings = [.. Findings.Select(finding => finding with { Advice = "" })];
    }

    /// <summary>Drops the member's advice, because the fix is to repeat the forced recovery.</summary>
    internal void AwaitForcedRecovery(ulong version)
    {
        _isAdviceDropped = true;
        if (!IsMissing || IsVacant) return;
        var what = DisagreesAboutForcedRecovery(version) ? "disagrees with the others about the last 'kvctl cluster recover'"
            : State == HealthState.Down ? "cannot be reached" : Findings[0].What;
        Findings = [new Finding(State, what), .. Findings.Skip(1)];
    }

    /// <summary>Whether any peer receives the member's heartbeats. If no peer reported, the topology decides. Null if it is not known yet.</summary>
    internal static bool? IsHeard(TopologyMember member, IReadOnlyCollection<PeerView> seen) =>
        seen.Count > 0 ? seen.Any(view => view.IsHeard) : member.Liveness == Liveness.Unknown ? null : member.Liveness == Liveness.Up;

    /// <summary>Whether the node has had too little time to exchange heartbeats with its peers.</summary>
    internal static bool HasJustStarted(StatusReply status) => status is { State: NodeState.Starting, UptimeMs: < StartupGraceMs };

    private static bool HasLostState(IReadOnlyCollection<PeerView> seen) => seen.Any(view => view.Forgetful > 0);

    private IEnumerable<Finding> Find(IReadOnlyCollection<PeerView> seen, IReadOnlyCollection<string> cutPeers)
    {
        var isHeard = IsHeard(Member, seen);
        if ((FindForeign() ?? FindVacancy(isHeard) ?? FindQuarantine() ?? FindAbsence(seen, isHeard)) is { } single)
        {
            yield return single;
            yield break;
        }

        if (FindInContact(seen, isHeard, cutPeers) is { } contact) yield return contact;

        // A node that has lost acknowledged entries reports Starting for ever, because its leaders do not send them again.
        var isStarting = Status is null ? Failure.Length == 0 && cutPeers.Count == 0 : Status.State == NodeState.Starting;
        var condition = seen.Aggregate(Status?.Condition ?? NodeCondition.None, (all, view) => all | view.Condition);
        if (isStarting && !HasLostState(seen) && !condition.HasFlag(NodeCondition.DiskFull))
            yield return new Finding(HealthState.Starting, "has just started", "It will be up in a moment. Stop no other node before that.");
        var shouldLead = condition.ShouldLead();
        if (seen.Any(view => view.IsHeard && view.StoresNothing))
        {
            yield return condition.HasFlag(NodeCondition.DiskFull)
                ? new Finding(HealthState.NotStoring, "cannot store anything, because its disk is full", FreeDiskSpace)
                : Status is { IsOverloaded: true } && !condition.HasFlag(NodeCondition.SlowDisk)
                ? new Finding(
                    HealthState.NotStoring, "is overloaded, and does not persist replicated writes",
                    "Keep it running, and lower the load. If that does not help, check its disk, its memory and its log.")
                : new Finding(
                    HealthState.NotStoring, "does not persist replicated writes",
                    "Check its disk and its log. When the disk works again, the node catches up automatically. "
                    + "If it does not, stop kvd there: only a node that is down is rebuilt or replaced.");
            condition &= ~(NodeCondition.DiskFull | NodeCondition.SlowDisk);
        }

        foreach (var finding in FindInReplicas(seen)) yield return finding;
        foreach (var finding in FindInCondition(condition)) yield return finding;
        foreach (var finding in FindInStatus(isHeard)) yield return finding;
        if (Member is { IsAbsent: true, State: not MemberState.Leaving }) yield return _standing.Returning;
        if (_standing.Awaited > 0 && shouldLead)
            yield return Await(_standing.Awaited, seen.Max(view => (uint?)view.SlownessMs) ?? 0);
    }

    /// <summary>Finds the problems that only the member itself can report.</summary>
    private IEnumerable<Finding> FindInStatus(bool? isHeard)
    {
        foreach (var warning in Status?.Usage.Warnings ?? []) yield return new Finding(HealthState.Up, warning.What, warning.Advice);
        if (Status is { Differing.Count: > 0 and var differing })
            yield return new Finding(
                HealthState.Up, $"leads {Count(differing, "partition")} whose replicas differ, and no majority of them agrees",
                "No replica is repaired, because it is unknown which one is right. "
                + "This is a bug in kvd: please report it with the logs of all nodes, and keep the data directories.");
        if (Status is { DetachedWrites: > 0 and var detached, DetachedOldestMs: >= UnmergedMs and var age })
            yield return new Finding(
                HealthState.Merging, $"has {Count((long)detached, "fast write")} that no other node has, the oldest from {Duration(age)} ago",
                isHeard == false ? MergedOnReconnect : "They are merged automatically. Do not delete its data before that.");
        if (isHeard == false && Status is { AtRiskWrites: > 0 and var atRisk })
            yield return new Finding(HealthState.Merging, $"has {Count((long)atRisk, "fast write")} that the others may lack", MergedOnReconnect);
        if (Status is { AddressObstacle: { Length: > 0 } blockedReason })
            yield return new Finding(
                HealthState.WrongAddress, "lacks its known address, or has a new one that the others have not accepted",
                $"{char.ToUpperInvariant(blockedReason[0])}{blockedReason[1..]}. The others know it as {Member.Address}: check that its host has that address. "
                + "If it has moved, make the new address reachable, or correct 'advertise' in its configuration.");
    }

    private Finding? FindForeign() => IsForeign ? new Finding(HealthState.Stranger, "belongs to another cluster") : null;

    /// <summary>A forced recovery declared the node lost, and its slot is still vacant. The node may have been alive, or may be back.</summary>
    private Finding? FindVacancy(bool? isHeard) =>
        Member.State != MemberState.Vacant || isHeard == true ? null
        : Status is { Node: > 0 } ? new Finding(HealthState.CutOff, "was declared lost, but is running and may have newer writes", Remedy.SplitBrain)
        : new Finding(HealthState.Down, "is lost", $"It has no replacement yet: {Remedy.Replace(Member.Name)}.");

    /// <summary>The process runs, but takes no part in the cluster. This hides all other findings.</summary>
    private Finding? FindQuarantine() => Status?.State switch
    {
        NodeState.StandingStill => new Finding(
            HealthState.StandingStill, "is quarantined",
            $"Its data is incomplete: {Status.Standstill}. It rejoins with an empty store once the others no longer need this data."),
        NodeState.Superseded => new Finding(HealthState.StandingStill, "is quarantined, because the others continue without it", Remedy.SplitBrain),
        NodeState.Forked => new Finding(
            HealthState.StandingStill, "is quarantined, because its log and that of another node have diverged", Remedy.DivergedLogs),
        NodeState.Cloned => new Finding(HealthState.StandingStill, "runs on a cloned directory and waits to be admitted", OldCopy.Admit(Status.Standstill)),
        NodeState.Leaving => new Finding(
            HealthState.Stopping, "was removed from the cluster", "It hands over its unreplicated fast writes. Then it stops, or logs why it cannot."),
        _ => null,
    };

    /// <summary>No peer receives the node's heartbeats, so nothing else is known about it.</summary>
    private Finding? FindAbsence(IReadOnlyCollection<PeerView> seen, bool? isHeard)
    {
        if (Status is not null || !(isHeard == false || (isHeard is null && Failure.Length > 0))) return null;
        if (HasLostState(seen)) return s_lostState;
        if (HasOtherKey)
            return new Finding(
                HealthState.Stranger, "runs without its data, or on an old copy",
                "It does not have the cluster key: its data directory is missing, or is a copy from before the key was changed. "
                + $"Check its log. If the right directory is lost: {Remedy.Replace(Member.Name)}.");
        return _standing.Down(Member, Member.Name);
    }

    /// <summary>Finds partial connectivity: the caller or some peers reach the node, and others do not.</summary>
    private Finding? FindInContact(IReadOnlyCollection<PeerView> seen, bool? isHeard, IReadOnlyCollection<string> cutPeers)
    {
        if (_isFull)
        {
            return new Finding(
                HealthState.Silent, "has no connection left for this host, but its peers reach it",
                $"Ask from another host, for example from {Member.Name} itself, or close some of this host's client connections to it.");
        }

        if (Status is null)
        {
            return Failure.Length == 0 ? FindCut()
                : new Finding(
                    HealthState.Silent, seen.Count > 0 ? "does not answer, but its peers reach it" : "does not answer",
                    $"Check the network from here to {Member.Address}.");
        }

        if (Status.State == NodeState.NotInitialized || Status.Node != Member.Node)
        {
            return new Finding(
                HealthState.Stranger, "has lost its data directory: the node at its address is not a member",
                $"Start it with its own directory. If that is lost: {Remedy.Replace(Member.Name)}.");
        }

        return HasJustStarted(Status) ? null : FindCut();

        Finding? FindCut() => isHeard == false
            ? new Finding(
                HealthState.CutOff, "answers, but is cut off from its peers",
                "Check the network between the nodes. The node's log says if its peers refuse its connections.")
            : cutPeers.Count > 0 ? new Finding(HealthState.LinkCut, $"is unreachable from {Spoken.And(cutPeers)}", "Check the network between them.") : null;
    }

    /// <summary>Reports preferred partitions of the member that others lead.</summary>
    private static Finding Await(int partitions, uint slownessMs) => slownessMs == 0
        ? new Finding(HealthState.Balancing, $"is about to become primary of {Count(partitions, "partition")}")
        : new Finding(
            HealthState.Balancing,
            $"does not become primary of {Count(partitions, "partition")}, "
            + $"because a write would take {Duration(slownessMs)} there",
            "If that latency is unexpected, check the network between the nodes, and its disk.");

    private IEnumerable<Finding> FindInReplicas(IReadOnlyCollection<PeerView> seen)
    {
        if (HasLostState(seen)) yield return s_lostState;
        if (seen.Max(view => (uint?)view.Damaged) is { } corrupt and > 0)
            yield return new Finding(
                HealthState.Damaged, $"has corrupt replicas of {Count(corrupt, "partition")}, which are repaired from other nodes",
                "Its log describes the corruption. If it names files, and this happens again, replace the disk.");
        if (seen.Max(view => (uint?)view.Outdated) is { } outdated and > 0)
            yield return new Finding(
                HealthState.Outdated, $"needs a newer release to continue in {Count(outdated, "partition")}",
                "Upgrade it to the release that the other nodes run. Its log names what it does not support.");
        if (seen.Sum(view => view.Behind) is var behind and > 0)
            yield return new Finding(
                HealthState.CatchingUp,
                $"is {Count((long)seen.Sum(view => (double)view.BehindEntries), "entr")} behind in {Count(behind, "partition")}, for {Duration(LagMs)}",
                "It catches up automatically. Stop no other node before that.");
    }

    private IEnumerable<Finding> FindInCondition(NodeCondition condition)
    {
        if (condition.HasFlag(NodeCondition.DiskFull))
            yield return new Finding(
                HealthState.Full, Status is { FreeBytes: > 0 and var free } ? Text($"has a full disk: {free >> 20:N0} MiB are free") : "has a full disk",
                FreeDiskSpace);
        if (condition.HasFlag(NodeCondition.SlowDisk)) yield return SlowDisk;
        else if (condition.HasFlag(NodeCondition.SlowerDisk)) yield return SlowerDisk;
        if (condition.HasFlag(NodeCondition.Starved))
            yield return new Finding(
                HealthState.Slow, "is starved of CPU or memory: it is stalled more than 20% of the time", "Check what else runs on its host.");
        if (condition.HasFlag(NodeCondition.ClockWrong))
            yield return new Finding(
                HealthState.WrongClock, Unfit("its clock differs from the cluster time"),
                "Compare all clocks with a trusted one, because the others may be the wrong ones. Synchronize them with NTP.");
        if (condition.HasFlag(NodeCondition.Leaving)) yield return new Finding(HealthState.Stopping, Unfit("it is about to stop"));
        else if (condition.HasFlag(NodeCondition.Drained))
            yield return new Finding(HealthState.Drained, Unfit("it is drained"), $"To end the drain: 'sudo kvctl node drain {Member.Name} --undo'.");
    }

    /// <summary>Describes a node that should not lead. Its leadership transfers take a moment, and need another node that can lead.</summary>
    private string Unfit(string why) => Status?.Leaders.Count(leader => leader == Member.Node) is { } led and > 0
        ? $"still leads {Count(led, "partition")}, although {why}"
        : $"leads nothing, because {why}";

    private static string Count(long number, string noun) =>
        Text($"{number:N0} {(noun, number) switch { ("entr", 1) => "entry", ("entr", _) => "entries", (_, 1) => noun, _ => noun + "s" }}");

    private static string Duration(ulong ms) => SpokenDuration.Of(TimeSpan.FromMilliseconds(Math.Min(ms, MaxAgeMs)));

    private static string Text(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);
}
