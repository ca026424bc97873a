using KvStore.Core.Node.Cluster.Moves;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Tests.Raft;

/// <summary>
/// A Raft group that is moved to other nodes repeatedly, by the product's rules: its leader follows <see cref="MoveStep"/>, and nodes receive the configuration
/// that some replica has applied, which may be stale. Once the group is on its target nodes, one of them may be lost permanently. In the end the group must be
/// on its target nodes.
/// </summary>
internal sealed class MovingGroup : RaftSimulation
{
    private readonly Dictionary<NodeId, RaftReplica> _held = [];
    private readonly Dictionary<NodeId, ReplicaId> _newest = [];
    private readonly List<NodeId> _alive = [.. Enumerable.Range(1, 5).Select(node => new NodeId((ushort)node))];
    private NodeId[] _wanted;

    public MovingGroup(ulong seed)
        : base(seed, 3, membership: true)
    {
        _wanted = _alive[..3].ToArray();
        foreach (var replica in Replicas) Hold(new NodeId((ushort)replica.Id.Value), replica);
    }

    public int Moves { get; private set; }

    public int LostNodes { get; private set; }

    /// <summary>Injects the usual faults, and moves the group after each batch of them.</summary>
    public void Play(int changes)
    {
        for (; changes > 0; changes--)
        {
            Run(Random.Next(60));
            ChangeMembership();
        }
    }

    protected override void ChangeMembership()
    {
        if (Random.Chance(1, 2)) SendGroupConfig();
        if (Leader() is not { } leader) return;
        if (!IsSettled(leader)) TakeStep(leader);
        else if (Random.Chance(1, 8)) LoseNode();
        else if (Random.Chance(1, 4)) Want();
        if (Random.Chance(1, 60)) Want();
    }

    protected override bool IsSettled(RaftReplica leader) => leader.Node.Configuration is { IsJoint: false, Learners.IsEmpty: true } group
        && group.Voters.Length == _wanted.Length && group.Voters.All(voter => _wanted.Contains(voter.Node));

    protected override void TakeStep(RaftReplica leader)
    {
        SendGroupConfig();
        var (node, group) = (leader.Node, leader.Node.Configuration);
        if (!node.HasCommittedInTerm || group.Find(node.Self) is not { } self) return;
        var health = new GroupHealth(self.Node, _alive.Contains,
            learner => node.TryGetProgress(learner, out var progress) && progress.Match > LogIndex.Zero && progress.Match + 5 >= node.Log.LastIndex);
        switch (MoveStep.Next(group, _wanted, health))
        {
            case MoveStep.Change change:
                leader.Propose(change.To, out _);
                break;
            case MoveStep.Add add:
                leader.Propose(ConfigurationChange.AddLearner(new Member(add.Node, 1, ReplicaId.AddedAt(node.Log.LastIndex.Next))), out _);
                break;
            case MoveStep.HandOver handover:
                node.TransferLeadership(group.ReplicaOn(handover.To[Random.Next(handover.To.Length)])!.Value, NowMs);
                break;
        }
    }

    private void Want()
    {
        var nodes = _alive.ToList();
        while (nodes.Count > 3) nodes.RemoveAt(Random.Next(nodes.Count));
        _wanted = [.. nodes];
        Moves++;
    }

    /// <summary>A new, empty node takes its place in the cluster.</summary>
    private void LoseNode()
    {
        var lost = _wanted[Random.Next(_wanted.Length)];
        Remove(_held[lost]);
        _held.Remove(lost);
        _alive.Remove(lost);
        LostNodes++;
        _alive.Add(new NodeId((ushort)(5 + LostNodes)));
        Want();
    }

    /// <summary>Delivers the configuration that a replica has applied to a node.</summary>
    private void SendGroupConfig()
    {
        var group = Replicas[Random.Next(Replicas.Count)].Node.Configuration;
        var node = _alive[Random.Next(_alive.Count)];
        if (group.IsEmpty) return;
        if (_held.TryGetValue(node, out var held))
        {
            if (group.Contains(held.Id) || held.Id.CompareTo(ReplicaId.AddedAt(group.Index)) >= 0) return;
            Remove(held);
            _held.Remove(node);
        }
        else if (group.ReplicaOn(node) is { } id && id.CompareTo(_newest.GetValueOrDefault(node)) > 0)
        {
            Add(id.Value, group);
            Hold(node, Replicas[^1]);
        }
    }

    private void Hold(NodeId node, RaftReplica replica) => (_held[node], _newest[node]) = (replica, replica.Id);
}
