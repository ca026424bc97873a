using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Health;

/// <summary>
/// Derives the health of a cluster from its members' status replies alone. `kvctl cluster status`, the HTTP pages, the metrics, the log and the exit codes all
/// use it.
/// </summary>
internal sealed class ClusterHealth
{
    private const int Majority = (Limits.Replicas / 2) + 1;

    private readonly ushort[] _leaders;
    private readonly HashSet<ushort> _members;

    /// <summary>The members that answered from the same topology version, so their reports about partitions are comparable.</summary>
    private readonly HashSet<ushort> _informed;

    /// <summary>Each pair says that one member receives heartbeats from another.</summary>
    private readonly HashSet<(ushort By, ushort Node)> _heard;
    /// <summary>The members whose replicas do not count towards the majority of a strong write.</summary>
    private readonly HashSet<ushort> _notStoring;

    private readonly int _withoutMajority;
    private readonly int _withMissing;
    private readonly HashSet<int> _undecided = [];
    private readonly int _refusingForSpace;
    private readonly string[] _overloaded;

    /// <summary>How late records expire. Empty if they expire on time.</summary>
    private readonly string _expiryDelay;

    /// <param name="answers">One for each member, in the topology's order.</param>
    public ClusterHealth(TopologyReply topology, IReadOnlyList<MemberAnswer> answers)
    {
        Topology = topology;
        answers = MarkForeign(topology, answers);
        _members = [.. topology.Members.Select(member => member.Node)];
        _informed =
        [
            .. answers.Where(answer => answer.Status is { } status && status.Node == answer.Member.Node && status.TopologyVersion == topology.Version)
                .Select(answer => answer.Member.Node),
        ];
        _heard = [.. answers.SelectMany(answer => (answer.Status?.Peers ?? []).Where(view => view.IsHeard).Select(view => (answer.Member.Node, view.Node)))];
        var leaders = _leaders = Leaders(topology, answers);
        Moves = answers
            .SelectMany(answer => (answer.Status?.Moves ?? [])
                .Where(move => move.Partition < leaders.Length && (leaders[move.Partition] == 0 || leaders[move.Partition] == answer.Member.Node)))
            .OrderByDescending(move => move.VotersIndex).DistinctBy(move => move.Partition).ToDictionary(move => (int)move.Partition);
        var isLinkCut = answers.Any(answer =>
            MemberHealth.IsHeard(answer.Member, ViewsOf(answer.Member.Node, answers)) == true && CutPeers(answer.Member.Node, answers).Count > 0);
        var takers = answers.Where(answer => answer.Member.TakesReplicas).ToList();
        var down = takers.Count(answer =>
            MemberHealth.IsHeard(answer.Member, ViewsOf(answer.Member.Node, answers)) == false);
        var mayLeave = takers.Count > Limits.Replicas && down <= 1;
        var notes = answers.FirstOrDefault(answer => answer.Member.Node == leaders[0])?.Status?.RebuildNotes ?? [];
        Members = [.. answers.Select(answer => new MemberHealth(
            answer, ViewsOf(answer.Member.Node, answers), CutPeers(answer.Member.Node, answers),
            new Standing(
                isLinkCut ? 0 : Awaited(topology, leaders, Moves, answer.Member.Node), mayLeave,
                IsReleased(answer.Member),
                notes.FirstOrDefault(note => note.Node == answer.Member.Node).Text ?? "",
                notes.Any(note => note.Node == answer.Member.Node && note.IsRefused))))];
        ZoneGaps = ZoneGap.Of(this);
        Mentioned =
        [
            .. Members.Where(member => member.State != HealthState.Up && member.IsWell == Members.All(other => other.IsWell))
                .OrderByDescending(member => member.State),
        ];
        var missing = Members.Where(member => member.IsMissing).Select(member => member.Member.Node).ToHashSet();
        _notStoring = Members.Where(member => !member.IsStoring).Select(member => member.Member.Node).ToHashSet();
        _undecided.UnionWith(answers.SelectMany(answer => answer.Status?.Undecided ?? []).Select(partition => (int)partition));
        for (var partition = 0; partition < topology.PartitionCount; partition++)
        {
            var storing = StoringVotersOf(partition);
            if (storing < Limits.Replicas) _withMissing++;
            if (storing < Majority) _undecided.Add(partition);
            if (!KeepsMajority(partition, missing)) _withoutMajority++;
            if (leaders[partition] == 0) WithoutPrimary++;
        }

        var delayMs = answers.Max(answer => answer.Status?.ExpiryDelayMs) ?? 0;
        _expiryDelay = delayMs == 0 ? "" : SpokenDuration.Of(TimeSpan.FromMilliseconds(Math.Min(delayMs, MemberHealth.MaxAgeMs)));

        // While a node that was declared lost is running, the operator should not fill vacant member slots.
        if (Members.Any(member => member is { IsVacant: true, State: HealthState.CutOff }))
            foreach (var lost in Members.Where(member => member is { IsVacant: true, State: HealthState.Down })) lost.AwaitDecision();
        if (HasTwoClusters)
        {
            Advice = Remedy.TwoClusters;
            foreach (var member in Members) member.AwaitDecision();
        }
        else if (Members.Any(member => member is { IsVacant: false, Status.State: NodeState.Superseded }))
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
            // A waiting clone needs the other nodes started, or an operator's admission. Once admitted, it votes, so one quarantined node beside it is no
            // reason for a forced recovery.
            var clones = Members.Count(member => member.Status?.State == NodeState.Cloned);
            var quarantined = Members.Count(member => member.State == HealthState.StandingStill) - clones;
            Advice = clones > 0 && quarantined < 2 ? "" : Remedy.For(Members);
            foreach (var member in Members) member.LeaveAdviceToCluster();

            // The usual advice promises merges and catching up. Neither happens between nodes with different keys.
            if (Remedy.AloneWithKey(Members) is not null)
                foreach (var member in Members) member.AwaitDecision();
        }
        else if (Members.FirstOrDefault(member => member.State == HealthState.CutOff && member.DisagreesAboutForcedRecovery(topology.Version)) is { } split)
        {
            split.ReportSplitBrain();
        }
        else if (CountsFormerMembers)
        {
            Advice = "The replicas of a removed node are still being rebuilt. Stop no other node until that has finished.";
        }
        else if (_expiryDelay.Length > 0)
        {
            Advice = Remedy.LateExpiry(_expiryDelay);
        }

        RolledBack = [.. answers.SelectMany(answer => answer.Status?.RolledBack ?? []).Distinct().Order(StringComparer.Ordinal)];
        _overloaded = [.. answers.Where(answer => answer.Status is { IsOverloaded: true }).Select(answer => answer.Member.Name)];
        if (_overloaded.Length > 0) Advice = $"{Advice} {Remedy.Overload}".TrimStart();
        if (RolledBack.Count > 0) Advice = $"{Advice} {OldCopy.Acknowledge}".TrimStart();

        // The reports are of different moments, so two nodes may each count a partition that has just moved.
        var full = Members.Where(m => m.Findings.Any(f => f.State == HealthState.Full));
        _refusingForSpace = Math.Min(Topology.PartitionCount, full.Sum(m => m.Status?.PrimaryCount ?? 0));
    }

    public TopologyReply Topology { get; }

    /// <inheritdoc cref="StatusReply.RolledBack"/>
    public IReadOnlyList<string> RolledBack { get; }

    /// <summary>Whether a node of another cluster answers at a member's address. Clients may then write to either.</summary>
    internal bool HasTwoClusters => Members.Any(member => member.IsForeign);

    internal IReadOnlyList<ZoneGap> ZoneGaps { get; }

    /// <summary>What further failures would do. It is computed at the first call.</summary>
    internal Survival Survival => field ??= Survival.Of(this);

    /// <summary>The limits that partitions are near. Each begins with the name of the primary.</summary>
    internal IEnumerable<UsageWarning> UsageWarnings =>
        from member in Members
        from warning in member.Status?.Usage.Warnings ?? []
        select warning with { What = $"{member.Member.Name} {warning.What}" };

    internal IEnumerable<ExpiryWarning> Expiries => Members.SelectMany(member => member.Status?.Expiries ?? []).Distinct();

    /// <summary>Whether TTLs expire late, so that locks and sessions outlive them. Durability is not affected.</summary>
    public bool ExpiresLate => _expiryDelay.Length > 0;

    /// <summary>The partitions whose replicas do not match the topology yet, as reported by the primary, or by a replica if there is no primary.</summary>
    public IReadOnlyDictionary<int, PartitionMove> Moves { get; }

    /// <summary>In the topology's order.</summary>
    public IReadOnlyList<MemberHealth> Members { get; }

    /// <summary>The members that <see cref="Sentence"/> names, worst first: the unhealthy ones or, if there are none, all that have a finding.</summary>
    public IReadOnlyList<MemberHealth> Mentioned { get; }

    /// <summary>The number of partitions without a primary. Their strong writes and quorum reads wait, or are refused.</summary>
    public int WithoutPrimary { get; }

    /// <summary>Whether most partitions have no primary. No node can then do much for clients.</summary>
    public bool IsMostlyLeaderless => WithoutPrimary * 2 > Topology.PartitionCount;

    /// <summary>Returns the node that leads a partition, or 0 if it has no primary.</summary>
    public ushort PrimaryOf(int partition) => _leaders[partition];

    /// <summary>Whether the primary of a partition has reported its voters. While data moves, only the primary knows them.</summary>
    public bool KnowsVotersOf(int partition) => _informed.Contains(_leaders[partition]);

    /// <summary>
    /// Returns the voters of a partition: those of the topology, unless the primary reports others. In joint consensus there are two lists, and a write needs a
    /// majority of each.
    /// </summary>
    public IReadOnlyList<IReadOnlyList<ushort>> VotersOf(int partition) =>
        !Moves.TryGetValue(partition, out var move) ? [[.. Topology.ReplicasOf(partition)]]
        : move.VotersOutgoing.Count == 0 ? [move.Voters]
        : [move.Voters, move.VotersOutgoing];

    /// <summary>Whether removed nodes are still voters. They count towards the quorum until other nodes have their data, but never answer again.</summary>
    public bool CountsFormerMembers =>
        Enumerable.Range(0, Topology.PartitionCount).Any(partition => VotersOf(partition).Any(half => !half.All(_members.Contains)));

    /// <summary>Whether a partition keeps its quorum without the given nodes.</summary>
    public bool KeepsMajority(int partition, IReadOnlySet<ushort> gone) =>
        VotersOf(partition).All(half => half.Count(node => IsGone(node, gone)) * 2 < half.Count);

    /// <summary>
    /// Whether a partition accepts strong writes without the given nodes. One remaining voter must be able to lead, and be connected to a majority in both
    /// directions. Two replicas with a broken link between them are no quorum.
    /// </summary>
    public bool TakesWrites(int partition, IReadOnlySet<ushort> gone)
    {
        var voters = new VoterSet(VotersOf(partition), partition);
        return voters.Nodes.Any(leader => !IsGone(leader, gone)
            && Members.Any(member => member.Member.Node == leader && member.TakesWrites)
            && voters.HasMajority(other => !IsGone(other, gone) && AreConnected(leader, other)));
    }

    /// <summary>Returns the names of the members that answered, but miss a node's heartbeats or whose heartbeats the node misses.</summary>
    public IReadOnlyList<string> ApartFrom(ushort node) =>
    [
        .. Members.Where(other => other is { Status: not null, IsMissing: false } && !AreConnected(node, other.Member.Node)).Select(other => other.Member.Name),
    ];

    /// <summary>Whether the given nodes hold all replicas of a partition.</summary>
    public bool IsLost(int partition, IReadOnlySet<ushort> gone) => VotersOf(partition).All(half => half.All(node => IsGone(node, gone)));

    /// <summary>Whether a majority of a partition's replicas cannot persist entries. Strong writes are then refused, even if there is a primary.</summary>
    public bool IsUndecided(int partition) => _undecided.Contains(partition);

    /// <summary>Whether a partition's primary reports three voters that all store writes.</summary>
    internal bool IsFullyReplicated(int partition) => KnowsVotersOf(partition) && StoringVotersOf(partition) >= Limits.Replicas;

    public HealthLevel Level =>
        WithoutPrimary + _undecided.Count + _refusingForSpace > 0 || HasTwoClusters ? HealthLevel.Critical
        : IsSound && RolledBack.Count + ZoneGaps.Count + _overloaded.Length == 0 && !Members.Any(member => member.IsReturnRefused) ? HealthLevel.Healthy
        : HealthLevel.Degraded;

    /// <summary>healthy, degraded or critical.</summary>
    public string Word => Level.ToString().ToLowerInvariant();

    /// <summary>Advice for the whole cluster, as sentences. Empty if the advice about single members is enough.</summary>
    public string Advice { get; } = "";

    /// <summary>The state of the cluster in a sentence, without the full stop.</summary>
    public string Sentence => Remedy.AloneWithKey(Members) is { } alone
        ? $"most nodes have no data or a different cluster key than {alone}, so {alone} cannot report their health"
        : $"{OldCopies()}{CauseAndEffect()}{Gaps()}{Expiring()}{Moving()}{NearLimit()}";

    /// <summary>Whether all partitions work, and the only fault of members is their replication lag.</summary>
    internal bool HasOnlyLag => Level != HealthLevel.Critical && !CountsFormerMembers && Members.All(
        member => member.Findings.All(finding => finding.State is <= HealthState.Balancing or HealthState.CatchingUp));

    /// <summary>Whether any one node may fail, if partitions take writes at all.</summary>
    private bool IsSound => _withMissing + Differing == 0 && Members.All(member => member.IsWell) && !MayLackReplicas;

    /// <summary>Whether a node is being replaced, and a primary has not said yet that the new one lacks its data.</summary>
    private bool MayLackReplicas => Topology.Operations.Any(operation => operation is { IsOpen: true, Kind: OperationKind.Replace })
        && !Enumerable.Range(0, Topology.PartitionCount).All(KnowsVotersOf);

    /// <summary>The number of partitions whose replicas differ, with no majority to say which is right.</summary>
    private int Differing => Members.Sum(member => member.Status?.Differing.Count ?? 0);

    /// <summary>
    /// Whether a forced recovery may have reached some nodes and not others. The nodes it missed have the newest data, and the nodes it reached have only older
    /// replicas, which elect no leader.
    /// </summary>
    private bool IsForcedRecoveryCutShort => IsMostlyLeaderless && Members.Any(member => member is { IsMissing: true, IsVacant: false })
        && (Members.Any(member => member.DisagreesAboutForcedRecovery(Topology.Version))
            || (_withoutMajority == 0 && Topology.Version > TopologyReply.VersionsPerRescue));

    /// <summary>What a node of another cluster reports is about other members, although they may have the same numbers.</summary>
    private static MemberAnswer[] MarkForeign(TopologyReply topology, IReadOnlyList<MemberAnswer> answers)
    {
        var reported = answers.Where(answer => !IsForeign(answer)).SelectMany(answer => answer.Status?.Foreign ?? []).ToHashSet();
        return
        [
            .. answers.Select(answer => IsForeign(answer) || (answer.Status is null && reported.Contains(answer.Member.Node))
                ? answer with { Status = null, Failure = "a node of another cluster answers", IsForeign = true }
                : answer),
        ];

        bool IsForeign(MemberAnswer answer) => answer.Status is { ClusterId: var id } && id != 0 && id != topology.ClusterId;
    }

    private int StoringVotersOf(int partition) => VotersOf(partition).Min(half => half.Count(node => !IsGone(node, _notStoring)));

    private bool AreConnected(ushort one, ushort other) => one == other || (_heard.Contains((one, other)) && _heard.Contains((other, one)));

    private bool IsGone(ushort node, IReadOnlySet<ushort> gone) => gone.Contains(node) || !_members.Contains(node);

    /// <summary>While the rebuild is open, a primary may not have reported that the member still votes.</summary>
    private bool IsReleased(TopologyMember member) => member.IsAbsent
        && !Topology.Operations.Any(op => op is { IsOpen: true, Kind: OperationKind.Retire } && op.Node == member.Node)
        && !Moves.Values.Any(move => move.Voters.Contains(member.Node) || move.VotersOutgoing.Contains(member.Node));

    private string CauseAndEffect() => _overloaded.Length > 0 && HasOnlyLag
        ? $"{Consequence()}; {MemberSummary()}"
        : $"{MemberSummary()}; {Consequence()}";

    private string MemberSummary()
    {
        var said = MemberGroup.Of(this, Mentioned, member => member.Member.IsAbsent ? member.Findings[0].What : null)
            .Select(group => group.Clause);
        return string.Join(", ", Members.All(member => member.IsWell) ? said.Prepend($"all {Members.Count} nodes are up") : said);
    }

    private string OldCopies() => RolledBack.Count == 0 ? "" : $"{OldCopy.Rollback(RolledBack)}; ";

    private string Gaps() => string.Concat(ZoneGaps.Select(gap => $"; {gap.Clause(Topology.PartitionCount)}"));

    private string Expiring() => _expiryDelay.Length == 0 ? "" : $"; records expire up to {_expiryDelay} late";

    private string NearLimit() => UsageWarnings.FirstOrDefault() is { } first ? $"; {first.What}" : "";

    private string Moving() => Moves.Count == 0 ? "" : Moves.Count == 1 ? "; 1 partition is moving" : $"; {Moves.Count} partitions are moving";

    private string Consequence()
    {
        var of = $"of {Topology.PartitionCount} partitions";
        if (HasTwoClusters) return "two clusters answer, and clients may read and write either";
        if (_withoutMajority > 0) return $"{_withoutMajority} {of} cannot reach a majority, and refuse strong writes and quorum reads";
        if (Members.All(member => member.Status is null)) return "no node has reported its status";
        if (_undecided.Count > 0) return $"{_undecided.Count} {of} refuse strong writes, because fewer than two of their replicas can store them";
        if (WithoutPrimary > 0) return $"{WithoutPrimary} {of} have no primary at the moment";
        if (_refusingForSpace > 0) return $"{_refusingForSpace} {of} refuse writes";

        // For a second after a crash, peers still count a node as alive.
        var silent = Members.Where(member => member is { Status: null, Failure.Length: > 0 }).Select(member => member.Member.Node).ToHashSet();
        if (Enumerable.Range(0, Topology.PartitionCount).Count(partition => !KeepsMajority(partition, silent)) is > 0 and var unconfirmed)
            return $"{unconfirmed} {of} may have lost their majority, because most of their replicas did not answer";
        if (_overloaded is [var only]) return $"{only} is overloaded, and refuses some writes of the heaviest clients";
        if (_overloaded.Length > 0) return $"{Spoken.And(_overloaded)} are overloaded, and refuse some writes of the heaviest clients";
        if (_withMissing > 0) return $"everything works, but {_withMissing} {of} would refuse strong writes after one more failure";
        if (MayLackReplicas) return "everything works, but a replacement may not have its replicas yet";
        if (Differing > 0) return $"everything works, but the replicas of {Differing} {of} differ";
        if (!IsSound && Members.All(member => member.State <= HealthState.Merging)) return "everything works, but these writes would be lost with that disk";
        if (!IsSound && Members.All(member => member.State <= HealthState.WrongAddress)) return "everything works as long as the known address stays reachable";
        return Members.All(member => member.IsWell || member.IsReleased)
            ? $"each of {Topology.PartitionCount} partitions has a primary and {Limits.Replicas} up-to-date replicas"
            : "everything works, but one more failure may interrupt service";
    }

    /// <summary>
    /// Counts the partitions whose leadership will return to a node. Those that are still moving to the node do not count. While a link is cut, the caller
    /// counts none, because the node in the middle may keep them until the link is back.
    /// </summary>
    private static int Awaited(TopologyReply topology, ushort[] leaders, IReadOnlyDictionary<int, PartitionMove> moves, ushort node)
    {
        var awaited = 0;
        for (var partition = 0; partition < leaders.Length; partition++)
            if (topology.ReplicasOf(partition)[0] == node && !moves.ContainsKey(partition) && leaders[partition] != node && leaders[partition] != 0)
                awaited++;
        return awaited;
    }

    /// <summary>Returns the members that miss this node's heartbeats. A member that is itself isolated, or has just started, does not count.</summary>
    private static List<string> CutPeers(ushort node, IReadOnlyList<MemberAnswer> answers) =>
    [
        .. answers.Where(other => other.Status is { State: NodeState.Up } status && status.Peers.Any(view => view.Node == node && !view.IsHeard)
            && MemberHealth.IsHeard(other.Member, ViewsOf(other.Member.Node, answers)) != false).Select(other => other.Member.Name),
    ];

    /// <summary>Returns what the other members report about this node. A member that has just started may lack its heartbeats, which does not count.</summary>
    private static List<PeerView> ViewsOf(ushort node, IReadOnlyList<MemberAnswer> answers) =>
    [
        // A clone that waits for admission has no peer connections, so its missing heartbeats say nothing about the others.
        .. answers.Where(other => other.Member.Node != node && other.Status is { State: not NodeState.Cloned })
            .SelectMany(other => other.Status!.Peers.Where(view => view.Node == node && (view.IsHeard || !MemberHealth.HasJustStarted(other.Status)))),
    ];

    /// <summary>
    /// Returns the leader of each partition, or 0. A node's own claim takes precedence over the topology. A node whose heartbeats reach no peer leads nothing.
    /// </summary>
    private static ushort[] Leaders(TopologyReply topology, IReadOnlyList<MemberAnswer> answers)
    {
        var leaders = new ushort[topology.PartitionCount];
        foreach (var answer in answers)
        {
            var node = answer.Member.Node;
            if (MemberHealth.IsHeard(answer.Member, ViewsOf(node, answers)) == false) continue;
            for (var partition = 0; partition < leaders.Length; partition++)
                if (answer.Status?.LeaderOf(partition) == node || (leaders[partition] == 0 && topology.Leaders[partition] == node))
                    leaders[partition] = node;
        }

        return leaders;
    }
}
