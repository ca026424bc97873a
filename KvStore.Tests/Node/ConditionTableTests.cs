using System.Text.RegularExpressions;
using KvStore.Protocol.Messages;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

internal sealed partial class ConditionTableTests
{
    private const NodeCondition OfNewerRelease = (NodeCondition)(1u << 31);

    [Test]
    public void A_successor_that_takes_writes_comes_before_one_that_does_not()
    {
        NodeCondition[] bestFirst =
        [
            NodeCondition.None, NodeCondition.SlowerDisk, NodeCondition.Starved, NodeCondition.Drained,
            NodeCondition.SlowDisk, NodeCondition.DiskFull,
        ];
        Enumerable.Reverse(bestFirst).OrderBy(ConditionTable.SuccessorRank).ShouldBe(bestFirst);
    }

    [Test]
    public void A_slower_disk_changes_only_whether_a_node_should_lead([Values] NodeCondition other)
    {
        Func<NodeCondition, bool>[] questions =
        [
            ConditionTable.MayLead, ConditionTable.MayHoldReplicas, ConditionTable.TakesWrites,
            ConditionTable.TakesHandover, ConditionTable.SyncsInTime, ConditionTable.LeadsSlowQuorum,
        ];
        var slower = other | NodeCondition.SlowerDisk;
        questions.Select(ask => ask(slower)).ShouldBe(questions.Select(ask => ask(other)));
        slower.ShouldLead().ShouldBeFalse();
    }

    [Test]
    public void A_condition_of_a_newer_release_is_a_fault() =>
        (OfNewerRelease.MayLead(), OfNewerRelease.MayHoldReplicas(), OfNewerRelease.TakesWrites())
            .ShouldBe((false, false, true));

    [Test]
    public void No_code_compares_or_sorts_conditions() =>
        SourceFiles.With(".cs")
            .Where(file => file.Project != "KvStore.Tests")
            .SelectMany(file => file.Lines.Where(line => Comparison().IsMatch(line.Text)))
            .ShouldBeEmpty("ask a question of ConditionTable");

    [GeneratedRegex(@"(==|!=|\bis|\bnot) \(?NodeCondition\.|By\([^()]*\.Condition(Of)?(\(\w+\))?\)")]
    private static partial Regex Comparison();
}
