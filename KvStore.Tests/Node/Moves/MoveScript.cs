using System.Text;
using KvStore.Core.Node.Cluster.Moves;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Tests.Node.Moves;

/// <summary>
/// Runs the steps of one group in a world without a network, and tells them in words. Nodes are named by number. Commands:
///   group N ...      the voters; the first one leads
///   want N ...       what the topology names from now on
///   down N ... | up N ... | copied N ...     which nodes are alive; whose learner has caught up
///   behind N ...     whose voter lacks data, until it has "copied" that
///   step             one step
///   run              steps until nothing more can be done; learners catch up at once
/// </summary>
internal sealed class MoveScript
{
    private readonly HashSet<int> _down = [];
    private readonly HashSet<ReplicaId> _copied = [];
    private readonly HashSet<int> _behind = [];
    private ulong _index;

    public RaftConfiguration Group { get; private set; } = RaftConfiguration.Empty;

    public int Leader { get; private set; }

    public NodeId[] Wanted { get; set; } = [];

    public Func<NodeId, string?> ZoneOf { get; init; } = _ => "";

    public int Added { get; private set; }

    public void Begin(params int[] voters)
    {
        Group = RaftConfiguration.Of([.. voters.Select((node, i) => new Member(Node(node), 1, new ReplicaId((ulong)i + 1)))]);
        Leader = voters[0];
    }

    public void SetUp(int node, bool isUp)
    {
        if (isUp) _down.Remove(node);
        else _down.Add(node);
        if (!IsUp(Leader)) Leader = Group.Voters.Select(voter => (int)voter.Node.Value).FirstOrDefault(IsUp, Leader);
    }

    public bool IsUp(int node) => !_down.Contains(node);

    public void CatchUp()
    {
        foreach (var learner in Group.Learners)
            if (IsUp(learner.Node.Value)) _copied.Add(learner.Replica);
    }

    /// <summary>Takes one step. Null if there is none.</summary>
    public MoveStep? TakeStep()
    {
        var step = MoveStep.Next(Group, Wanted, Health());
        switch (step)
        {
            case MoveStep.Change change:
                Apply(change.To);
                break;
            case MoveStep.Add add:
                Added++;
                Apply(ConfigurationChange.AddLearner(new Member(add.Node, 1, ReplicaId.AddedAt(new LogIndex(_index + 1)))));
                break;
            case MoveStep.HandOver handover:
                Leader = handover.To[0].Value;
                break;
            default:
                return null;
        }

        return step;
    }

    public string Run(string line)
    {
        var words = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        int[] nodes = [.. words.Skip(1).Select(int.Parse)];
        switch (words[0])
        {
            case "group": Begin(nodes); return "";
            case "want": Wanted = [.. nodes.Select(Node)]; return "";
            case "down" or "up": foreach (var node in nodes) SetUp(node, words[0] == "up"); return "";
            case "behind": _behind.UnionWith(nodes); return "";
            case "copied":
                _behind.ExceptWith(nodes);
                foreach (var node in nodes) _copied.Add(Group.ReplicaOn(Node(node))!.Value);
                return "";
            case "step": return Tell(TakeStep());
            case "run":
                var told = new StringBuilder();
                while (TakeStep() is { } step)
                {
                    told.Append(Tell(step));
                    CatchUp();
                }

                return told.Append(Tell(null)).ToString();
            default: throw new ArgumentException($"unknown command {words[0]}");
        }
    }

    private static NodeId Node(int id) => new((ushort)id);

    private GroupHealth Health() => new(
        Node(Leader), node => IsUp(node.Value),
        replica => Group.IsVoter(replica) ? !_behind.Contains(Group.Find(replica)!.Value.Node.Value) : _copied.Contains(replica))
    {
        ZoneOf = ZoneOf,
    };

    private void Apply(ConfigurationChange change) => Group = ConfigurationChange.Apply(Group, change).At(new LogIndex(++_index));

    private string Tell(MoveStep? step) => step switch
    {
        MoveStep.Change change => $"{Leader}: {change.To.Kind} -> {Describe()}\n",
        MoveStep.Add => $"{Leader}: AddLearner -> {Describe()}\n",
        MoveStep.HandOver => $"{Leader} leads now\n",
        _ => MoveStep.Next(Group, Wanted, Health()) switch
        {
            MoveStep.Settled => "settled\n",
            MoveStep.Wait wait => $"waits: {wait.For} {wait.Node.Value}\n",
            var other => throw new InvalidOperationException($"{other} was not taken"),
        },
    };

    private string Describe() => $"voters {Names(Group.Voters)}"
        + (Group.IsJoint ? $" and {Names(Group.VotersOutgoing)}" : "") + (Group.Learners.IsEmpty ? "" : $", learners {Names(Group.Learners)}");

    private static string Names(IEnumerable<Member> members) => string.Join(' ', members.Select(member => member.Node.Value).Order());
}
