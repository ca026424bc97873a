using System.Collections.Immutable;
using System.Numerics;
using System.Text;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Ring;

/// <summary>
/// The members of the cluster, and the three nodes that hold each partition. A topology is immutable: a change makes a new one with a higher version. It has
/// the same bytes on disk and on the wire.
/// </summary>
internal sealed class Topology
{
    public const int ReplicasPerPartition = Limits.Replicas;

    public const int MinPartitions = Limits.MinPartitions;

    public const int MaxPartitions = Limits.MaxPartitions;

    /// <summary>
    /// With fewer partitions, one is a large part of a node's work, and the load is uneven. More partitions cost memory and traffic.
    /// </summary>
    public const int PartitionsPerMember = 20;

    public const int MinMembers = Limits.MinNodes;

    public const int MaxMembers = Limits.MaxNodes;

    /// <summary>How many completed operations the topology remembers, and as many rebuilds and returns besides.</summary>
    public const int MaxEndedOperations = 32;

    /// <summary>The version that `cluster init` makes. Only this version defines the initial replicas.</summary>
    public const ulong FirstVersion = 1;

    private RestoreState _restore;
    private HistoryPolicies _histories = HistoryPolicies.None;
    private ClockJumps _jumps = ClockJumps.None;
    private SpentCredentials _spent = SpentCredentials.None;
    private readonly bool _zonesCount;
    private Layout _layout = Layout.None;

    /// <param name="clusterId">Drawn once, at `cluster init`; never 0.</param>
    /// <param name="version">From 1.</param>
    /// <param name="partitionCount">A power of two, 16 to 4,096.</param>
    /// <param name="nextNodeId">See <see cref="NextNodeId"/>.</param>
    /// <param name="members">3 to 100, kept in the order of their ids.</param>
    /// <param name="wanted">See <see cref="Wanted"/>.</param>
    /// <exception cref="TopologyException">The arguments break a rule of the topology.</exception>
    public Topology(
        UInt128 clusterId, ulong version, int partitionCount, NodeId nextNodeId, IEnumerable<ClusterMember> members, Placement wanted)
    {
        ClusterId = clusterId;
        Version = version;
        PartitionCount = partitionCount;
        NextNodeId = nextNodeId;
        Members = [.. members.OrderBy(m => m.Id)];
        Wanted = wanted;
        _zonesCount = ZoneRules.Count(Members);
        CheckNumbers();
        CheckMembers();
        CheckReplicas();
    }

    public UInt128 ClusterId { get; }

    public ulong Version { get; }

    public int PartitionCount { get; }

    /// <summary>The id of the node that joins next. Ids are never reused: a lower id that no member has belonged to a removed node.</summary>
    public NodeId NextNodeId { get; }

    /// <summary>In the order of their ids.</summary>
    public ImmutableArray<ClusterMember> Members { get; }

    /// <summary>How many members are not absent.</summary>
    internal int PresentCount => Members.Count(member => !member.Absence.IsAbsent);

    /// <summary>The nodes that should hold each partition.</summary>
    public Placement Wanted { get; }

    public IEnumerable<PartitionId> Partitions => Wanted.Partitions;

    /// <summary>The open ones, and the last <see cref="MaxEndedOperations"/> that ended, in the order in which they began.</summary>
    public ImmutableArray<ClusterOperation> Operations { get; init; } = [];

    /// <summary>Whether no replica may begin on another node, because an operator works on the cluster.</summary>
    public bool IsPaused { get; init; }

    /// <summary>The removed nodes that may still have the only copy of some fast writes.</summary>
    public ImmutableArray<FormerMember> Former { get; init; } = [];

    /// <summary>
    /// The incarnations of the last members that were removed before their join had ended. Such a node may never have
    /// got its cluster file, and then still repeats its application.
    /// </summary>
    internal ImmutableArray<ulong> CancelledJoins { get; init; } = [];

    /// <summary>The cluster's secrets since it has changed its key, the newest last. While it does so, two of them count. Empty: it never has.</summary>
    public ImmutableArray<ReadOnlyMemory<byte>> Secrets { get; init; } = [];

    /// <summary>All members know the newer key. The older one only lets clients in that do not know it yet.</summary>
    public bool IsOldKeyForClients { get; init; }

    /// <summary>The access tokens. Null if the cluster is open: any client may read and write, and nothing is encrypted.</summary>
    public ImmutableArray<AccessToken>? Tokens { get; init; }

    public bool IsSecured => Tokens is not null;

    /// <summary>Ask this before you write anything that the preceding release cannot read.</summary>
    public FeatureLevel Level { get; init; } = FeatureLevel.Floor;

    /// <summary>
    /// Whether the stored level was below the floor. Other nodes may still have that level, so the cluster then writes a
    /// new version. The partitions take their policies from it.
    /// </summary>
    internal bool IsRaised { get; init; }

    internal RestoreState Restore { get => _restore; init => _restore = value; }

    /// <summary>The prefixes whose keys should have a history. The primary of each partition logs them.</summary>
    internal HistoryPolicies Histories { get => _histories; init => _histories = value; }

    internal ClockJumps Jumps { get => _jumps; init => _jumps = value; }

    internal SpentCredentials Spent { get => _spent; init => _spent = value; }

    /// <exception cref="TopologyException">The teams do not fit the partitions.</exception>
    internal Layout Layout
    {
        get => _layout;
        init
        {
            var teams = value.PartitionTeams;
            Require(teams.IsEmpty || (teams.Length == PartitionCount && !teams.Contains((byte)0)), "not every partition has one team");
            _layout = value;
        }
    }

    /// <summary>Fields from a later release that this one need not understand. They are written back unchanged.</summary>
    internal ReadOnlyMemory<byte> LaterFields { get; init; }

    /// <summary>How many secrets can count at a time.</summary>
    internal const int MaxSecrets = 2;

    /// <summary>The default number of partitions for a new cluster: 64 for three members.</summary>
    public static int PartitionsFor(int members) =>
        Math.Clamp((int)BitOperations.RoundUpToPowerOf2((uint)(PartitionsPerMember * members)), MinPartitions, MaxPartitions);

    /// <summary>
    /// Makes the first topology of a new cluster, with every partition placed on <paramref name="members"/>. It depends only on its arguments, so every node
    /// forms the same one.
    /// </summary>
    /// <param name="level">Null: that of this release.</param>
    /// <exception cref="PlacementException">Fewer than three members.</exception>
    public static Topology Form(UInt128 clusterId, int partitionCount, IReadOnlyList<ClusterMember> members, bool isSecured = false,
        FeatureLevel? level = null) =>
        Form(clusterId, partitionCount, members, Layout.None, isSecured, level ?? FeatureLevel.Newest);

    internal static Topology Form(
        UInt128 clusterId, int partitionCount, IReadOnlyList<ClusterMember> members, Layout layout, bool isSecured, FeatureLevel level,
        HistoryPolicy? history = null)
    {
        var teams = Teams.Form(members, partitionCount, layout, previous: null);
        return new Topology(clusterId, FirstVersion, partitionCount, After(members), teams.Members, teams.Placement)
        {
            Tokens = isSecured ? [] : null,
            Level = level,
            Layout = teams.Layout,
            Histories = history is null ? HistoryPolicies.None : new([history]),
        };
    }

    /// <summary>Makes the next version, with other members or with partitions on other nodes.</summary>
    /// <param name="members">A new one has <see cref="NextNodeId"/> or a greater id.</param>
    /// <param name="wanted">Null: the partitions stay where they are.</param>
    /// <param name="operations">Null: as they are.</param>
    /// <param name="isPaused">Null: as it is.</param>
    /// <param name="skippedVersions">How many versions are left out, because lost members may have seen them.</param>
    /// <param name="former">Null: as they are.</param>
    /// <param name="tokens">The same.</param>
    /// <param name="secrets">The same.</param>
    /// <param name="isOldKeyForClients">The same.</param>
    /// <param name="level">The same.</param>
    /// <exception cref="TopologyException">The result breaks a rule of the topology.</exception>
    public Topology Next(
        IReadOnlyList<ClusterMember> members, Placement? wanted = null, ImmutableArray<ClusterOperation>? operations = null, bool? isPaused = null,
        ulong skippedVersions = 0, ImmutableArray<FormerMember>? former = null, ImmutableArray<AccessToken>? tokens = null,
        ImmutableArray<ReadOnlyMemory<byte>>? secrets = null, bool? isOldKeyForClients = null, FeatureLevel? level = null)
    {
        var next = new Topology(ClusterId, Version + 1 + skippedVersions, PartitionCount, Later(NextNodeId, After(members)), members, wanted ?? Wanted)
        {
            Operations = operations ?? Operations,
            IsPaused = isPaused ?? IsPaused,
            Former = former ?? Former,
            CancelledJoins = CancelledJoinsWith(members),
            Tokens = tokens ?? Tokens,
            Spent = tokens is { } left && Level.Number >= FeatureLevel.SpentCredentials
                ? Spent.After(Tokens ?? [], left)
                : Spent,
            Secrets = secrets ?? Secrets,
            IsOldKeyForClients = isOldKeyForClients ?? IsOldKeyForClients,
            Level = level ?? Level,
            Restore = Restore,
            Histories = Histories,
            Jumps = Jumps,
            Layout = Layout,
            LaterFields = LaterFields,
        };
        next.CheckSuccession(this);
        return next;
    }

    private ImmutableArray<ulong> CancelledJoinsWith(IReadOnlyList<ClusterMember> next)
    {
        var cancelled = MembersNotIn(next).Where(member => Operations.Any(operation =>
            operation.Brings == member.Id.Value && operation.Result != OperationResult.Done));
        return [.. CancelledJoins.Concat(cancelled.Select(member => member.Incarnation)).TakeLast(MaxEndedOperations)];
    }

    /// <summary>Notes that a restore begins or ends. Returns this topology if it says so already.</summary>
    internal Topology WithRestore(bool isRunning, ulong nowMs)
    {
        if (Restore.IsRunning == isRunning) return this;
        var next = Next(Members);
        next._restore = isRunning ? new RestoreState(nowMs, IsFinished: false) : Restore with { IsFinished = true };
        return next;
    }

    /// <summary>Returns this topology if it has these policies already.</summary>
    internal Topology WithHistories(HistoryPolicies policies)
    {
        if (policies.HasRulesOf(Histories)) return this;
        var next = Next(Members);
        next._histories = policies;
        return next;
    }

    /// <summary>Returns this topology if the report says nothing new.</summary>
    internal Topology WithJump(ClockJump report)
    {
        var jumps = Jumps.With(report);
        if (jumps == Jumps) return this;
        var next = Next(Members);
        next._jumps = jumps;
        return next;
    }

    /// <summary>The same version with another layout, as a step towards the next version.</summary>
    internal Topology With(Layout layout)
    {
        var same = (Topology)MemberwiseClone();
        same._layout = layout;
        return same;
    }

    /// <summary>The same version, in which further credentials are spent, as a step towards the next version.</summary>
    internal Topology WithSpent(params IEnumerable<ulong> fingerprints)
    {
        var same = (Topology)MemberwiseClone();
        same._spent = Spent.With(fingerprints);
        return same;
    }

    /// <summary>The nodes that go if others are members next.</summary>
    public IEnumerable<ClusterMember> MembersNotIn(IReadOnlyCollection<ClusterMember> next) =>
        Members.Where(member => !member.IsVacant && !next.Any(other => other.Id == member.Id));

    /// <summary>Whether this topology supersedes another one. The higher version wins.</summary>
    /// <exception cref="TopologyException">It is newer, and cannot have come from the other one.</exception>
    public bool Replaces(Topology older)
    {
        if (Version <= older.Version) return false;
        CheckSuccession(older);
        return true;
    }

    public PartitionId PartitionOf(ReadOnlySpan<byte> key) => new(KeyPartition.Of(key, PartitionCount));

    /// <summary>The three nodes that should hold a partition, in preference order. The first is the preferred primary.</summary>
    public ReadOnlySpan<NodeId> ReplicasOf(PartitionId partition) => Wanted.NodesOf(partition);

    public ClusterMember? Find(NodeId node)
    {
        foreach (var member in Members)
        {
            if (member.Id == node) return member;
        }

        return null;
    }

    /// <summary>Nodes with a lower rank should lead first. All have the same rank unless the cluster prefers a zone, and zones count.</summary>
    internal int ZoneRankOf(NodeId node) =>
        Layout.PreferredZones.IsEmpty || !_zonesCount ? 0 : Layout.RankOf(Find(node)?.Zone ?? "");

    /// <summary>The name of a node for people. A group may have a voter that was removed, or one that this topology does not know yet.</summary>
    public string NameOf(NodeId node) =>
        Find(node)?.Name ?? (node.CompareTo(NextNodeId) < 0 ? $"removed node {FormerNameOf(node.Value)}" : $"new node {node.Value}");

    /// <summary>Whether a member is absent and its rebuild has ended, so that it votes nowhere.</summary>
    internal bool IsReleased(NodeId node) => Find(node) is { Absence.IsAbsent: true }
        && !Operations.Any(operation => operation.IsOpen && operation.IsAbout(node.Value));

    /// <summary>A node that left nothing behind is no former member, but the operation that removed it still has its name.</summary>
    private string FormerNameOf(ushort node) =>
        Former.FirstOrDefault(former => former.Node == node)?.Name ?? Operations.LastOrDefault(operation => operation.Node == node)?.Name ?? $"{node}";

    /// <summary>Encodes the topology; the format is at the head of <c>TopologyCodec</c>.</summary>
    public byte[] Encode() => TopologyCodec.Encode(this);

    /// <exception cref="TopologyException">The topology is corrupt, has an unknown format, or breaks a rule. The message says which.</exception>
    public static Topology Decode(ReadOnlySpan<byte> bytes) => TopologyCodec.Decode(bytes);

    private void CheckNumbers()
    {
        Require(ClusterId != 0, "the cluster id is 0");
        Require(Version != 0, "the version is 0");
        Require(
            PartitionCount is >= MinPartitions and <= MaxPartitions && BitOperations.IsPow2(PartitionCount),
            $"{PartitionCount} partitions: must be a power of two from {MinPartitions} to {MaxPartitions}");
        Require(Members.IsEmpty || Members[^1].Id.CompareTo(NextNodeId) < 0, $"the next node id is {NextNodeId}, and there is {Members.LastOrDefault()?.Id}");
        Require(Members.Length is >= MinMembers and <= MaxMembers, $"{Members.Length} members: must be {MinMembers} to {MaxMembers}");
        Require(Wanted.Nodes.Length == PartitionCount * ReplicasPerPartition, $"{Wanted.Nodes.Length} replicas for {PartitionCount} partitions");
    }

    private void CheckMembers()
    {
        var names = new HashSet<string>(StringComparer.Ordinal);
        var addresses = new HashSet<string>(StringComparer.Ordinal);
        for (var i = 0; i < Members.Length; i++)
        {
            var member = Members[i];
            Require(!member.Id.IsNone && (i == 0 || Members[i - 1].Id != member.Id), $"node id {member.Id} is 0 or given twice");
            Require(IsText(member.Name, 1) && names.Add(member.Name), $"the name '{member.Name}' of {member.Id} is empty, too long or given twice");
            Require(
                IsText(member.Address, 1) && addresses.Add(member.Address),
                $"the address '{member.Address}' of {member.Id} is empty, too long or given twice");
            Require(IsText(member.Zone, 0), $"the zone of {member.Id} is too long");
            Require(member.Weight is >= 1 and <= ClusterMember.MaxWeight, $"weight {member.Weight} of {member.Id}: must be 1 to {ClusterMember.MaxWeight}");
            Require(member.State is >= MemberState.Active and <= MemberState.Leaving, $"unknown state {(byte)member.State} of {member.Id}");
        }
    }

    private void CheckReplicas()
    {
        for (var partition = 0; partition < PartitionCount; partition++)
        {
            var three = ReplicasOf(new PartitionId((ushort)partition));
            Require(
                three[0] != three[1] && three[0] != three[2] && three[1] != three[2],
                $"partition {partition} has two replicas on one node");
            foreach (var node in three) Require(Find(node) is not null, $"partition {partition} names {node}, which is not a member");
        }
    }

    private void CheckSuccession(Topology older)
    {
        Require(ClusterId == older.ClusterId, $"it is of cluster {ClusterId:x32}, not {older.ClusterId:x32}");
        Require(PartitionCount == older.PartitionCount, $"it has {PartitionCount} partitions, not {older.PartitionCount}");
        Require(NextNodeId.CompareTo(older.NextNodeId) >= 0, $"the next node id was {older.NextNodeId} and is {NextNodeId}");
        foreach (var member in Members)
        {
            var isSame = older.Find(member.Id)?.Incarnation == member.Incarnation;
            Require(isSame || member.Id.CompareTo(older.NextNodeId) >= 0, $"{member.Name} has the id {member.Id} of another node");
        }
    }

    private static NodeId After(IEnumerable<ClusterMember> members) => new((ushort)(members.Max(member => member.Id.Value) + 1));

    private static NodeId Later(NodeId a, NodeId b) => a.CompareTo(b) > 0 ? a : b;

    private static bool IsText(string text, int minBytes) =>
        Encoding.UTF8.GetByteCount(text) is var bytes && bytes >= minBytes && bytes <= ClusterMember.MaxTextBytes;

    private static void Require(bool condition, string otherwise)
    {
        if (!condition) throw new TopologyException($"not a topology: {otherwise}");
    }
}
