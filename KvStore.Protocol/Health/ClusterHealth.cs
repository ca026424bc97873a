using System.ComponentModel;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Health;

/// <summary>
/// Decides how a cluster is, from the answers of its members alone. `kvctl cluster status`, the HTTP pages, the metrics, the log and exit codes all
/// use this.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class ClusterHealth
{
    private const int Majority = (Limits.Replicas / 2) + 1;

    private readonly ushort[] _leaders;
    private readonly HashSet<ushort> _members;

    /// <summary>Who has answered with what the same topology means to its partitions.</summary>
    private readonly HashSet<ushort> _informed;

    /// <summary>Who says that it hears whom.</summary>
    private readonly HashSet<(ushort By, ushort Node)> _heard;
    private readonly int _withoutMajority;
    private readonly int _withMissing;
    private readonly HashSet<int> _undecided = [];
    private readonly int _refusingForSpace;

    /// <summary>By how much records expire too late. Empty if they do not.</summary>
    private readonly string _expiryDelay;

    /// <param name="answers">One for each member, in the topology's order.</param>
    public ClusterHealth(TopologyReply topology, IReadOnlyList<MemberAnswer> answers)
    {
        Topology = topology;
        _members = [.. topology.Members.Select(member => member.Node)];
        _informed = [.. answers.Where(answer => answer.Status is { } status && status.Node == answer.Member.Node && status.TopologyVersion == topology.Version).Select(answer => answer.Member.Node)];
        _heard = [.. answers.SelectMany(answer => (answer.Status?.Peers ?? []).Where(view => view.IsHeard).Select(view => (answer.Member.Node, view.Node)))];
        var leaders = _leaders = Leaders(topology, answers);
        Moves = answers.SelectMany(answer => (answer.Status?.Moves ?? []).Where(move => move.Partition < leaders.Length && (leaders[move.Partition] == 0 || leaders[move.Partition] == answer.Member.Node)))
            .OrderByDescending(move => move.VotersIndex).DistinctBy(move => move.Partition).ToDictionary(move => (int)move.Partition);
        var isLinkCut = answers.Any(answer => MemberHealth.IsHeard(answer.Member, ViewsOf(answer.Member.Node, answers)) == true && Deaf(answer.Member.Node, answers).Count > 0);
        var maySpare = topology.Members.Count(member => member.State != MemberState.Leaving) > Limits.Replicas;
        Members = [.. answers.Select(answer => new MemberHealth(
            answer, ViewsOf(answer.Member.Node, answers), Deaf(answer.Member.Node, answers), isLinkCut ? 0 : Awaited(topology, leaders, Moves, answer.Member.Node), maySpare))];
        Mentioned =
        [
            .. Members.Where(member => member.State != HealthState.Up && member.IsWell == Members.All(other => other.IsWell))
                .OrderByDescending(member => member.State),
        ];
        var missing = Members.Where(member => member.IsMissing).Select(member => member.Member.Node).ToHashSet();
        var notStoring = Members.Where(member => !member.IsStoring).Select(member => member.Member.Node).ToHashSet();
        _undecided.UnionWith(answers.SelectMany(answer => answer.Status?.Undecided ?? []).Select(partition => (int)partition));
        for (var partition = 0; partition < topology.PartitionCount; partition++)
        {
            var storing = VotersOf(partition).Min(half => half.Count(node => _members.Contains(node) && !notStoring.Contains(node)));
            if (storing < Limits.Replicas) _withMissing++;
            if (storing < Majority) _undecided.Add(partition);
            if (!KeepsMajority(partition, missing)) _withoutMajority++;
            if (leaders[partition] == 0) WithoutPrimary++;
        }

        var delayMs = answers.Max(answer => answer.Status?.ExpiryDelayMs) ?? 0;
        _expiryDelay = delayMs == 0 ? "" : SpokenDuration.Of(TimeSpan.FromMilliseconds(Math.Min(delayMs, MemberHealth.MaxAgeMs)));

        // As long as a node runs that was given up, nobody should fill vacant places.
        if (Members.Any(member => member is { IsVacant: true, State: HealthState.CutOff }))
            foreach (var lost in Members.Where(member => member is { IsVacant: true, State: HealthState.Down })) lost.AwaitDecision();
        if (Members.Any(member => member is { IsVacant: false, Status.State: NodeState.Superseded }))
        {
            foreach (var member in Members) member.AwaitDecision();
        }
        else if (IsForcedRecoveryCutShort)
        {
            Advice = Remedy.RepeatForcedRecovery;
            foreach (var member in Members) member.AwaitForcedRecovery(topology.Version);
        }
        else if (_withoutMajority > 0)
        {
            // A clone that waits needs the other nodes started, or an operator's word. Once admitted, it votes, so one quarantined node beside it
            // is no reason for a forced recovery.
            var clones = Members.Count(member => member.Status?.State == NodeState.Cloned);
            var quarantined = Members.Count(member => member.State == HealthState.StandingStill) - clones;
            Advice = clones > 0 && quarantined < 2 ? "" : Remedy.For(Members);
            foreach (var member in Members) member.LeaveAdviceToCluster();

            // The usual advice promises merges and catching up. Neither happens between nodes with different keys.
            if (Remedy.AloneWithKey(Members) is not null)
                foreach (var member in Members) member.AwaitDecision();
        }
        else if (Members.FirstOrDefault(member => member.State == HealthState.CutOff && member.DisagreesAboutForcedRecovery(topology.Version)) is { } parted)
        {
            parted.Part();
        }
        else if (CountsFormerMembers)
        {
            Advice = "The copies of a node that was removed are still being replaced. Stop no other node before that has ended.";
        }
        else if (_expiryDelay.Length > 0)
        {
            Advice = Remedy.LateExpiry(_expiryDelay);
        }

        RolledBack = [.. answers.SelectMany(answer => answer.Status?.RolledBack ?? []).Distinct().Order(StringComparer.Ordinal)];
        if (RolledBack.Count > 0) Advice = $"{Advice} {OldCopy.Acknowledge}".TrimStart();
        _refusingForSpace = Members.Where(m => m.Findings.Any(f => f.State == HealthState.Full)).Sum(m => m.Status?.PrimaryCount ?? 0);
    }

    public TopologyReply Topology { get; }

    /// <inheritdoc cref="StatusReply.RolledBack"/>
    public IReadOnlyList<string> RolledBack { get; }

    /// <summary>Locks and sessions stay longer than they should. The data is as safe as ever.</summary>
    public bool ExpiresLate => _expiryDelay.Length > 0;

    /// <summary>The partitions whose replicas are not yet where the topology wants them, as their primaries say, or a replica if there is none.</summary>
    public IReadOnlyDictionary<int, PartitionMove> Moves { get; }

    /// <summary>In the topology's order.</summary>
    public IReadOnlyList<MemberHealth> Members { get; }

    /// <summary>The members that the sentence names, the worst first: the sick ones. If there are none, all others about which there is something to say.</summary>
    public IReadOnlyList<MemberHealth> Mentioned { get; }

    /// <summary>How many partitions nobody leads. Their strong writes and quorum reads wait, or are refused.</summary>
    public int WithoutPrimary { get; }

    /// <summary>Whether most partitions have no primary. No node can then do much for clients.</summary>
    public bool IsMostlyLeaderless => WithoutPrimary * 2 > Topology.PartitionCount;

    /// <summary>The node that leads a partition. 0 = nobody does.</summary>
    public ushort PrimaryOf(int partition) => _leaders[partition];

    /// <summary>Whether the primary of a partition says which replicas count. Nobody else knows that while data moves.</summary>
    public bool KnowsVotersOf(int partition) => _informed.Contains(_leaders[partition]);

    /// <summary>
    /// The nodes whose replicas count: the wanted ones, unless the primary names others. While these change there are two lists, and a write needs a
    /// majority of each.
    /// </summary>
    public IReadOnlyList<IReadOnlyList<ushort>> VotersOf(int partition) =>
        !Moves.TryGetValue(partition, out var move) ? [[.. Topology.ReplicasOf(partition)]]
        : move.VotersOutgoing.Count == 0 ? [move.Voters]
        : [move.Voters, move.VotersOutgoing];

    /// <summary>Whether the replicas of removed nodes still count. They vote until other nodes have the data, but never answer again.</summary>
    public bool CountsFormerMembers => Enumerable.Range(0, Topology.PartitionCount).Any(partition => VotersOf(partition).Any(half => !half.All(_members.Contains)));

    /// <summary>Whether a partition can do without some nodes.</summary>
    public bool KeepsMajority(int partition, IReadOnlySet<ushort> gone) => VotersOf(partition).All(half => half.Count(node => IsGone(node, gone)) * 2 < half.Count);

    /// <summary>
    /// Whether a partition can take strong writes without some nodes. One of the others must be able to lead, and hear a majority that hears it, too:
    /// two replicas between which the link is cut are none.
    /// </summary>
    public bool TakesWrites(int partition, IReadOnlySet<ushort> gone) => Members.Any(member =>
        member.TakesWrites && !gone.Contains(member.Member.Node) && VotersOf(partition).Any(half => half.Contains(member.Member.Node))
        && KeepsMajority(partition, Members.Select(other => other.Member.Node).Where(other => gone.Contains(other) || !AreConnected(member.Member.Node, other)).ToHashSet()));

    /// <summary>The names of the members that run, but do not hear a node, or are not heard by it. Those that did not answer are not among them.</summary>
    public IReadOnlyList<string> ApartFrom(ushort node) =>
        [.. Members.Where(other => other is { Status: not null, IsMissing: false } && !AreConnected(node, other.Member.Node)).Select(other => other.Member.Name)];

    /// <summary>Whether nothing would be left of a partition without some nodes.</summary>
    public bool IsLost(int partition, IReadOnlySet<ushort> gone) => VotersOf(partition).All(half => half.All(node => IsGone(node, gone)));

    /// <summary>Whether most replicas of a partition store nothing. Strong writes are then refused, even if there is a primary.</summary>
    public bool IsUndecided(int partition) => _undecided.Contains(partition);

    public HealthLevel Level =>
        WithoutPrimary + _undecided.Count + _refusingForSpace > 0 ? HealthLevel.Critical
        : IsSound && RolledBack.Count == 0 ? HealthLevel.Healthy
        : HealthLevel.Degraded;

    /// <summary>healthy, degraded or critical.</summary>
    public string Word => Level.ToString().ToLowerInvariant();

    /// <summary>What to do about the whole, as sentences. Empty if the advice about single members is enough.</summary>
    public string Advice { get; } = "";

    /// <summary>The state of the cluster in a sentence, without the full stop.</summary>
    public string Sentence => Remedy.AloneWithKey(Members) is { } alone
        ? $"most nodes have another key than {alone}, so {alone} cannot tell how they are"
        : $"{Rollback()}{Sick()}; {Consequence()}{Expiring()}{Moving()}";

    /// <summary>Whether any one node may fail, if partitions take writes at all.</summary>
    private bool IsSound => _withMissing + Differing == 0 && Members.All(member => member.IsWell);

    /// <summary>How many partitions have copies that differ, though nobody knows which one is right.</summary>
    private int Differing => Members.Sum(member => member.Status?.Differing.Count ?? 0);

    /// <summary>
    /// Whether some nodes may have had their orders in a rescue, and others not. The latter have the data that counts, and the former only older copies,
    /// which elect nobody.
    /// </summary>
    private bool IsForcedRecoveryCutShort => IsMostlyLeaderless && Members.Any(member => member is { IsMissing: true, IsVacant: false })
        && (Members.Any(member => member.DisagreesAboutForcedRecovery(Topology.Version)) || (_withoutMajority == 0 && Topology.Version > TopologyReply.VersionsPerRescue));

    private bool AreConnected(ushort one, ushort other) => one == other || (_heard.Contains((one, other)) && _heard.Contains((other, one)));

    private bool IsGone(ushort node, IReadOnlySet<ushort> gone) => gone.Contains(node) || !_members.Contains(node);

    private string Sick()
    {
        var said = Mentioned.Select(member => $"{member.Member.Name} {member.Findings[0].What}");
        return string.Join(", ", Members.All(member => member.IsWell) ? said.Prepend($"all {Members.Count} nodes are up") : said);
    }

    private string Rollback() => RolledBack.Count == 0 ? "" : $"{OldCopy.Rollback(RolledBack)}; ";

    private string Expiring() => _expiryDelay.Length == 0 ? "" : $"; records expire up to {_expiryDelay} late";

    private string Moving() => Moves.Count == 0 ? "" : Moves.Count == 1 ? "; 1 partition is moving" : $"; {Moves.Count} partitions are moving";

    private string Consequence()
    {
        var of = $"of {Topology.PartitionCount} partitions";
        if (_withoutMajority > 0) return $"{_withoutMajority} {of} cannot reach a majority, and refuse strong writes and quorum reads";
        if (Members.All(member => member.Status is null)) return "no node has said how it is";
        if (_undecided.Count > 0) return $"{_undecided.Count} {of} take no strong writes, because fewer than two of their replicas can store them";
        if (WithoutPrimary > 0) return $"{WithoutPrimary} {of} have no primary at the moment";
        if (_refusingForSpace > 0) return $"{_refusingForSpace} {of} take no writes";
        if (_withMissing > 0) return $"everything works, but {_withMissing} {of} would take no strong writes after one more failure";
        if (Differing > 0) return $"everything works, but the copies of {Differing} {of} differ";
        if (!IsSound && Members.All(member => member.State <= HealthState.Merging)) return "everything works, but these writes would be lost with that disk";
        if (!IsSound && Members.All(member => member.State <= HealthState.WrongAddress)) return "everything works while the old address does";
        return IsSound
            ? $"each of {Topology.PartitionCount} partitions has a primary and {Limits.Replicas} up-to-date copies"
            : "everything works, but one more failure may interrupt service";
    }

    /// <summary>
    /// How many partitions will return to a node. While a link is cut, none does, because the node in the middle may keep them until the link is
    /// mended. Those that are still moving to the node do not count.
    /// </summary>
    private static int Awaited(TopologyReply topology, ushort[] leaders, IReadOnlyDictionary<int, PartitionMove> moves, ushort node)
    {
        var awaited = 0;
        for (var partition = 0; partition < leaders.Length; partition++)
            if (topology.ReplicasOf(partition)[0] == node && !moves.ContainsKey(partition) && leaders[partition] != node && leaders[partition] != 0) awaited++;
        return awaited;
    }

    /// <summary>The members that do not hear this one. A member that nobody hears is not a witness, nor is one that has just started.</summary>
    private static List<string> Deaf(ushort node, IReadOnlyList<MemberAnswer> answers) =>
    [
        .. answers.Where(other => other.Status is { State: NodeState.Up } status && status.Peers.Any(view => view.Node == node && !view.IsHeard)
            && MemberHealth.IsHeard(other.Member, ViewsOf(other.Member.Node, answers)) != false).Select(other => other.Member.Name),
    ];

    /// <summary>
    /// What the other members say about this one. If a member has just started, it does not count that it does not hear this one yet.
    /// </summary>
    private static List<PeerView> ViewsOf(ushort node, IReadOnlyList<MemberAnswer> answers) =>
    [
        // A clone that waits for admission has no peer connections, so what it does not hear says nothing about the others.
        .. answers.Where(other => other.Member.Node != node && other.Status is { State: not NodeState.Cloned })
            .SelectMany(other => other.Status!.Peers.Where(view => view.Node == node && (view.IsHeard || !MemberHealth.HasJustStarted(other.Status)))),
    ];

    /// <summary>
    /// Who leads each partition. 0 = nobody. The word of the nodes themselves counts first, and then the topology. A node that nobody hears any more
    /// leads nothing.
    /// </summary>
    private static ushort[] Leaders(TopologyReply topology, IReadOnlyList<MemberAnswer> answers)
    {
        var leaders = new ushort[topology.PartitionCount];
        foreach (var answer in answers)
        {
            var node = answer.Member.Node;
            if (MemberHealth.IsHeard(answer.Member, ViewsOf(node, answers)) == false) continue;
            for (var partition = 0; partition < leaders.Length; partition++)
                if (answer.Status?.LeaderOf(partition) == node || (leaders[partition] == 0 && topology.Leaders[partition] == node)) leaders[partition] = node;
        }

        return leaders;
    }
}
