using CsCheck;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node.Moves;

/// <summary>The steps from the current configuration to the wanted one: a golden script for each rule, and properties of all groups.</summary>
internal sealed class MoveStepTests
{
    private const int Nodes = 7;

    private static readonly Gen<int[]> Three = Gen.Shuffle(Enumerable.Range(1, Nodes).ToArray()).Select(nodes => nodes[..3]);

    /// <summary>Three voters, wanted sets and moments at which the topology changes or a node goes or comes.</summary>
    private static readonly Gen<(int[] Voters, int[] Wanted, (int Kind, int Node, int[] Wanted)[] Events)> Stories =
        Gen.Select(Three, Three, Gen.Select(Gen.Int[0, 9], Gen.Int[1, Nodes], Three).Array[0, 30]);

    [TestCaseSource(nameof(Scripts))]
    public void Story(string name) => GoldenScript.Check("moves", name, () => new MoveScript().Run);

    [Test]
    public void From_every_group_the_wanted_nodes_are_reached() => Stories.Sample(story =>
    {
        var script = Play(story);
        for (var node = 1; node <= Nodes; node++) script.SetUp(node, true);
        for (var steps = 0; steps < 40 && (script.TakeStep() is not null || steps == 0); steps++) script.CatchUp();
        script.TakeStep().ShouldBeNull();
        script.Group.Members.Select(member => member.Node).ShouldBe(script.Wanted, ignoreOrder: true);
    });

    /// <summary>Any node may die at any time. The step itself never makes that worse.</summary>
    [Test]
    public void No_step_leaves_fewer_live_voters() => Stories.Sample(story => Play(story, (script, before) =>
        Live(script, script.Group.Voters).ShouldBeGreaterThanOrEqualTo(Live(script, before.Voters), $"{before} -> {script.Group}")));

    /// <summary>That is why a live voter is replaced only while all are up.</summary>
    [Test]
    public void The_old_voters_keep_a_majority_if_the_new_one_dies_at_once() => Stories.Sample(story => Play(story, (script, before) =>
    {
        if (!script.Group.IsJoint || before.IsJoint || Live(script, before.Voters) < 2) return;
        var added = script.Group.Voters.Except(before.Voters).Single();
        Live(script, script.Group.Voters.Remove(added)).ShouldBeGreaterThanOrEqualTo(2);
    }));

    [Test]
    public void What_is_given_up_at_once_copies_nothing() => Gen.Select(Three, Three, Gen.Int[0, 3]).Sample((voters, wanted, steps) =>
    {
        var script = new MoveScript();
        script.Begin(voters);
        script.Wanted = NodesOf(wanted);
        for (; steps > 0; steps--) script.TakeStep();
        var added = script.Added;
        script.Wanted = NodesOf(voters);
        while (script.TakeStep() is not null)
        {
        }

        script.Added.ShouldBe(added);
        script.Group.Members.Select(member => member.Node).ShouldBe(script.Wanted, ignoreOrder: true);
    });

    private static MoveScript Play(
        (int[] Voters, int[] Wanted, (int Kind, int Node, int[] Wanted)[] Events) story, Action<MoveScript, RaftConfiguration>? check = null)
    {
        var script = new MoveScript();
        script.Begin(story.Voters);
        script.Wanted = NodesOf(story.Wanted);
        foreach (var (kind, node, wanted) in story.Events)
        {
            // At most one node is down, because a group without a majority takes no step.
            if (kind == 0) script.Wanted = NodesOf(wanted);
            else if (kind == 1 && Enumerable.Range(1, Nodes).All(script.IsUp)) script.SetUp(node, false);
            else if (kind == 2) script.SetUp(node, true);
            if (kind > 4) script.CatchUp();
            var before = script.Group;
            script.TakeStep();
            check?.Invoke(script, before);
        }

        return script;
    }

    private static int Live(MoveScript script, IEnumerable<Member> voters) => voters.Count(voter => script.IsUp(voter.Node.Value));

    private static NodeId[] NodesOf(int[] nodes) => [.. nodes.Select(node => new NodeId((ushort)node))];

    private static IEnumerable<string> Scripts() => GoldenScript.In("moves");
}
