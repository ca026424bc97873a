using System.ComponentModel;
using System.Globalization;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Health;

/// <summary>Decides how one member is. What the others know about it counts most, because a sick node is a bad witness.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class MemberHealth
{
    private const ulong MeetingMs = 5_000;

    /// <summary>After a change of the primary, younger ones are nothing unusual.</summary>
    private const ulong UnmergedMs = 1_000;

    /// <summary>A hundred years. What another node says may be anything.</summary>
    internal const ulong MaxAgeMs = 100UL * 365 * 24 * 3_600_000;

    private static readonly Finding s_forgetful = new(
        HealthState.Forgetful, "has forgotten writes that it had acknowledged",
        "An old copy of its data directory was started, or its disk lost what was synced. Start it: it begins anew when the others can do without its data.");

    /// <summary>A disk that hangs looks the same, until writes have waited for it.</summary>
    internal static readonly Finding SlowDisk = new(
        HealthState.Slow, "has a slow disk: syncs take longer than half a second", "Check what else uses the disk, and whether the disk is healthy.");

    private readonly bool _isFull;

    /// <param name="answer">What it says about itself.</param>
    /// <param name="seen">What the others that answered say about it.</param>
    /// <param name="deaf">The names of those among them that do not hear it, although the cluster hears them.</param>
    /// <param name="awaited">How many partitions another member leads that this one should lead.</param>
    /// <param name="maySpare">Whether enough others are left to take its data.</param>
    internal MemberHealth(MemberAnswer answer, IReadOnlyCollection<PeerView> seen, IReadOnlyCollection<string> deaf, int awaited, bool maySpare)
    {
        (Member, Status, Failure, _isFull, HasOtherKey) = (answer.Member, answer.Status, answer.Failure, answer.IsFull, answer.HasOtherKey);
        LagMs = seen.Count == 0 ? 0 : seen.Max(view => view.BehindMs);
        var found = Find(seen, deaf, awaited, maySpare).OrderByDescending(finding => finding.State).ToList();
        var isFed = !found.Any(finding => finding.State is HealthState.LinkCut or HealthState.Full or >= HealthState.NotStoring);
        Findings = [.. found.Select(finding => finding.State == HealthState.CatchingUp && !isFed ? finding with { Advice = "" } : finding)];
    }

    public TopologyMember Member { get; }

    /// <summary>What it said about itself. Null if it did not answer.</summary>
    public StatusReply? Status { get; }

    /// <summary>Why it did not answer.</summary>
    public string Failure { get; }

    /// <inheritdoc cref="MemberAnswer.HasOtherKey"/>
    public bool HasOtherKey { get; }

    /// <summary>For how long its replicas have lacked the oldest missing entry. 0 if nothing is missing.</summary>
    public uint LagMs { get; }

    /// <summary>What there is to say about this member, the worst first. Empty if it is well.</summary>
    public IReadOnlyList<Finding> Findings { get; private set; }

    public HealthState State => Findings.Count > 0 ? Findings[0].State : HealthState.Up;

    /// <summary>The place of a member that was lost. A new node has to take it.</summary>
    public bool IsVacant => Member.State == MemberState.Vacant && State is HealthState.CutOff or HealthState.Down;

    /// <inheritdoc cref="NodeState.Forked"/>
    public bool IsForked => Status?.State == NodeState.Forked;

    /// <summary>Whether its replicas do not count, so that each of their partitions has one copy less.</summary>
    public bool IsMissing => State >= HealthState.Forgetful;

    /// <summary>Whether its replicas count towards the majority of a strong write.</summary>
    public bool IsStoring => State < HealthState.NotStoring;

    /// <summary>Whether clients could write to partitions that it led.</summary>
    public bool TakesWrites => !Findings.Any(finding => finding.State is HealthState.Outdated or HealthState.Full);

    /// <summary>Whether this member is no reason against the loss of any one member.</summary>
    public bool IsWell => State <= HealthState.Balancing;

    /// <summary>Its advice holds only while the others can do without it. Those who see no majority cannot know either whether it is down.</summary>
    internal void LeaveAdviceToCluster()
    {
        if (State is not (HealthState.Down or HealthState.Stranger) || IsVacant) return;
        Findings = [new Finding(State, State == HealthState.Down ? "cannot be reached" : HasOtherKey ? "has another key" : Findings[0].What), .. Findings.Skip(1)];
    }

    /// <summary>Whether it has heard of fewer rescues than a topology, or of more.</summary>
    internal bool DisagreesAboutForcedRecovery(ulong version) =>
        !IsVacant && Status is { TopologyVersion: > 0 and var own } && TopologyReply.AreParted(own, version);

    /// <summary>It is on the other side after a rescue by mistake.</summary>
    internal void Part() => Findings = [new Finding(State, "has gone on without the others since a 'kvctl cluster recover'", Remedy.Parted)];

    /// <summary>Advice that holds only when somebody has decided which side goes on.</summary>
    internal void AwaitDecision()
    {
        if (Status?.State != NodeState.Superseded) Findings = [.. Findings.Select(finding => finding with { Advice = "" })];
    }

    /// <summary>What there is to do for it is to repeat the rescue.</summary>
    internal void AwaitForcedRecovery(ulong version)
    {
        if (!IsMissing || IsVacant) return;
        var what = DisagreesAboutForcedRecovery(version) ? "disagrees with the others about the last 'kvctl cluster recover'" : State == HealthState.Down ? "cannot be reached" : Findings[0].What;
        Findings = [new Finding(State, what), .. Findings.Skip(1)];
    }

    /// <summary>Whether the other members hear it. If none of them can say, the topology decides. Null if nobody knows yet.</summary>
    internal static bool? IsHeard(TopologyMember member, IReadOnlyCollection<PeerView> seen) =>
        seen.Count > 0 ? seen.Any(view => view.IsHeard) : member.Liveness == Liveness.Unknown ? null : member.Liveness == Liveness.Up;

    /// <summary>Whether the node had too little time yet to hear the others, and to be heard by them.</summary>
    internal static bool HasJustStarted(StatusReply status) => status is { State: NodeState.Starting, UptimeMs: < MeetingMs };

    private static bool HasForgotten(IReadOnlyCollection<PeerView> seen) => seen.Any(view => view.Forgetful > 0);

    private IEnumerable<Finding> Find(IReadOnlyCollection<PeerView> seen, IReadOnlyCollection<string> deaf, int awaited, bool maySpare)
    {
        var isHeard = IsHeard(Member, seen);
        if ((FindVacancy(isHeard) ?? FindStandstill() ?? FindAbsence(seen, isHeard, maySpare)) is { } single)
        {
            yield return single;
            yield break;
        }

        if (FindInContact(seen, isHeard, deaf) is { } contact) yield return contact;

        // A node that has forgotten entries says that it is starting for ever, because it never gets them by itself.
        var isStarting = Status is null ? Failure.Length == 0 && deaf.Count == 0 : Status.State == NodeState.Starting;
        var condition = seen.Aggregate(Status?.Condition ?? NodeCondition.None, (all, view) => all | view.Condition);
        if (isStarting && !HasForgotten(seen) && !condition.HasFlag(NodeCondition.DiskFull))
            yield return new Finding(HealthState.Starting, "has just started", "It will be up in a moment. Stop no other node before that.");
        var mayLead = condition == NodeCondition.None;
        if (seen.Any(view => view.IsHeard && view.StoresNothing))
        {
            yield return condition.HasFlag(NodeCondition.DiskFull)
                ? new Finding(HealthState.NotStoring, "cannot store anything, because its disk is full", "Make room on that disk. The node then continues by itself.")
                : new Finding(HealthState.NotStoring, "cannot store what it is sent", "Check its disk and its log. When the disk works again, the node catches up by itself.");
            condition &= ~(NodeCondition.DiskFull | NodeCondition.SlowDisk);
        }

        foreach (var finding in FindInReplicas(seen)) yield return finding;
        foreach (var finding in FindInCondition(condition)) yield return finding;
        if (Status is { Differing.Count: > 0 and var differing })
            yield return new Finding(
                HealthState.Up, $"leads {Count(differing, "partition")} whose copies differ, and no majority of them agrees",
                "Nobody knows which copy is right, so none is replaced. This is a bug in kvd: please report it with the logs of all nodes, and keep the data directories.");
        if (Status is { DetachedWrites: > 0 and var alone, DetachedOldestMs: >= UnmergedMs and var age })
            yield return new Finding(
                HealthState.Merging, $"has {Count((long)alone, "fast write")} that no other node has, the oldest from {SpokenDuration.Of(TimeSpan.FromMilliseconds(Math.Min(age, MaxAgeMs)))} ago",
                $"{(isHeard == false ? "They are merged when it reaches the others again" : "They are merged by themselves")}. Do not remove its data before that.");
        if (isHeard == false && Status is { AtRiskWrites: > 0 and var undecided })
            yield return new Finding(
                HealthState.Merging, $"has {Count((long)undecided, "fast write")} that the others may lack",
                "They are merged when it reaches the others again. Do not remove its data before that.");
        if (Status is { AddressObstacle: { Length: > 0 } blockedReason })
            yield return new Finding(
                HealthState.WrongAddress, "has a new address that the others do not take",
                $"{char.ToUpperInvariant(blockedReason[0])}{blockedReason[1..]}. Correct 'advertise' in its configuration, or open the way to that address. Until then, the others need the old one, {Member.Address}.");
        if (awaited > 0 && mayLead) yield return Await(awaited, seen.Max(view => (uint?)view.SlownessMs) ?? 0);
    }

    /// <summary>A rescue gave the node up, and no other one has its place yet. It may have been alive, or may be back.</summary>
    private Finding? FindVacancy(bool? isHeard) =>
        Member.State != MemberState.Vacant || isHeard == true ? null
        : Status is { Node: > 0 } ? new Finding(HealthState.CutOff, "was given up, but runs, and may have newer writes", Remedy.Parted)
        : new Finding(HealthState.Down, "is lost", $"No other node has taken its place yet: {Remedy.Replace(Member.Name)}.");

    /// <summary>The process runs, but takes no part in the cluster. Then nothing else matters.</summary>
    private Finding? FindStandstill() => Status?.State switch
    {
        NodeState.StandingStill => new Finding(
            HealthState.StandingStill, "stands still",
            $"Its data is not complete: {Status.Standstill}. When the others can do without this data, the node begins anew with an empty store."),
        NodeState.Superseded => new Finding(HealthState.StandingStill, "stands still, because the others go on without it", Remedy.Parted),
        NodeState.Forked => new Finding(HealthState.StandingStill, "is quarantined, because its log and that of another node have diverged", Remedy.Forked),
        NodeState.Cloned => new Finding(HealthState.StandingStill, "runs on a cloned directory and waits to be admitted", OldCopy.Admit(Status.Standstill)),
        NodeState.Leaving => new Finding(HealthState.Stopping, "was removed from the cluster", "It hands over the fast writes that only it may have. Then it stops, or says why it does not."),
        _ => null,
    };

    /// <summary>Nobody hears the node. Then nothing else is known of it.</summary>
    private Finding? FindAbsence(IReadOnlyCollection<PeerView> seen, bool? isHeard, bool maySpare)
    {
        if (Status is not null || !(isHeard == false || (isHeard is null && Failure.Length > 0))) return null;
        if (HasForgotten(seen)) return s_forgetful;
        if (HasOtherKey)
            return new Finding(
                HealthState.Stranger, "runs without its data, or on an old copy",
                $"It does not have the key of the cluster: its data directory is not there, or is a copy from before the key was changed. Look at its log. If the right directory is lost: {Remedy.Replace(Member.Name)}.");
        var leave = maySpare ? $" To let the others take its data at once: 'sudo kvctl cluster leave {Member.Name}'." : "";
        return new Finding(HealthState.Down, "is down", Member.State == MemberState.Leaving
            ? $"It was leaving, and may have fast writes that the others lack. Start it, and it goes on. If it is lost for good: {Remedy.GiveUp(Member.Name)}."
            : $"If kvd does not run there, start it. If it ends again, 'sudo journalctl -u kvd' on that host says why. If it runs, check the network. The node then catches up by itself. If it is lost for good: {Remedy.Replace(Member.Name)}.{leave}");
    }

    /// <summary>Somebody reaches the node, and somebody else does not.</summary>
    private Finding? FindInContact(IReadOnlyCollection<PeerView> seen, bool? isHeard, IReadOnlyCollection<string> deaf)
    {
        if (_isFull)
        {
            return new Finding(
                HealthState.Silent, "has no connection left for this host, but other nodes hear it",
                $"Ask from another host, for example from {Member.Name} itself. Or close connections that clients of this host have to it.");
        }

        if (Status is null)
        {
            return Failure.Length == 0 ? FindCut()
                : new Finding(HealthState.Silent, seen.Count > 0 ? "does not answer, but other nodes hear it" : "does not answer", $"Check the network from here to {Member.Address}.");
        }

        if (Status.State == NodeState.NotInitialized || Status.Node != Member.Node)
        {
            return new Finding(
                HealthState.Stranger, "has lost its data directory: the node at its address is not a member",
                $"Start it with its own directory. If that is lost: {Remedy.Replace(Member.Name)}.");
        }

        return HasJustStarted(Status) ? null : FindCut();

        Finding? FindCut() => isHeard == false
            ? new Finding(HealthState.CutOff, "answers, but no other node hears it", "Check the network between the nodes, and the node's log: it says if others refuse the node.")
            : deaf.Count > 0 ? new Finding(HealthState.LinkCut, $"is not heard by {Spoken.And(deaf)}", "Check the network between them.") : null;
    }

    /// <summary>Partitions that the member should lead are led by others.</summary>
    private static Finding Await(int partitions, uint slownessMs) => slownessMs == 0
        ? new Finding(HealthState.Balancing, $"is about to take back {Count(partitions, "partition")}")
        : new Finding(
            HealthState.Balancing, $"does not take back {Count(partitions, "partition")}, because a write would take {SpokenDuration.Of(TimeSpan.FromMilliseconds(slownessMs))} there",
            "If it is not meant to be far away, check the network between the nodes, and its disk.");

    private IEnumerable<Finding> FindInReplicas(IReadOnlyCollection<PeerView> seen)
    {
        if (HasForgotten(seen)) yield return s_forgetful;
        if (seen.Max(view => (uint?)view.Damaged) is { } corrupt and > 0)
            yield return new Finding(
                HealthState.Damaged, $"has damaged copies of {Count(corrupt, "partition")}, which other nodes replace",
                "Its log says what is wrong. If it names files, and this happens again, replace the disk.");
        if (seen.Max(view => (uint?)view.Outdated) is { } outdated and > 0)
            yield return new Finding(
                HealthState.Outdated, $"needs a newer release to continue in {Count(outdated, "partition")}",
                "Install on it the release that the other nodes run. Its log says what it does not know.");
        if (seen.Sum(view => view.Behind) is var behind and > 0)
            yield return new Finding(
                HealthState.CatchingUp,
                $"is {Count((long)seen.Sum(view => (double)view.BehindEntries), "entr")} behind in {Count(behind, "partition")}, for {SpokenDuration.Of(TimeSpan.FromMilliseconds(LagMs))}",
                "It catches up by itself. Stop no other node before that.");
    }

    private IEnumerable<Finding> FindInCondition(NodeCondition condition)
    {
        if (condition.HasFlag(NodeCondition.DiskFull))
            yield return new Finding(HealthState.Full, Status is { FreeBytes: > 0 and var free } ? Text($"has a full disk: {free >> 20:N0} MiB are free") : "has a full disk", "Make room on that disk. The node then continues by itself.");
        if (condition.HasFlag(NodeCondition.SlowDisk)) yield return SlowDisk;
        if (condition.HasFlag(NodeCondition.Starved))
            yield return new Finding(HealthState.Slow, "gets too little processor time or memory: it loses more than a fifth of its time", "Check what else runs on its host.");
        if (condition.HasFlag(NodeCondition.ClockWrong))
            yield return new Finding(HealthState.WrongClock, Unfit("its clock differs from others"), "Compare all clocks with one that you trust, because the others may be the wrong ones. Keep them right with NTP.");
        if (condition.HasFlag(NodeCondition.Leaving)) yield return new Finding(HealthState.Stopping, Unfit("it is about to stop"));
        else if (condition.HasFlag(NodeCondition.Drained))
            yield return new Finding(HealthState.Drained, Unfit("an operator drains it"), $"To end that: 'sudo kvctl node drain {Member.Name} --undo'.");
    }

    /// <summary>Such a node hands over what it leads. That takes a moment, and needs another one that can lead.</summary>
    private string Unfit(string why) => Status?.Leaders.Count(leader => leader == Member.Node) is { } led and > 0
        ? $"still leads {Count(led, "partition")}, although {why}"
        : $"leads nothing, because {why}";

    private static string Count(long number, string noun) =>
        Text($"{number:N0} {(noun, number) switch { ("entr", 1) => "entry", ("entr", _) => "entries", (_, 1) => noun, _ => noun + "s" }}");

    private static string Text(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);
}
