using KvStore.Core.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>What a cluster survives, as a part of a status or a plan.</summary>
internal static class SurvivalFields
{
    public static readonly Shape<Survival> Present = With(survival => survival.Sentence);

    public static readonly Shape<Survival> Planned = With(survival => survival.Afterwards);

    private static Shape<Survival> With(Func<Survival, string> sentence) => new Fields<Survival>()
        .Add("sentence", Shape.Text, sentence, "human-readable summary")
        .Add("known", Shape.Flag, survival => survival.IsKnown,
            "false while some partition's voters are unknown; every loss then counts as fatal")
        .Add("failed_nodes", Shape.Texts, survival => NamesOf(survival.Failed),
            "nodes that do not count toward a quorum now; the other lists leave them out")
        .Add("fatal_nodes", Shape.Texts, survival => NamesOf(survival.FatalNodes),
            "nodes whose loss stops strong writes in some partition")
        .Add("fatal_zones", Shape.Texts, survival => survival.FatalZones, "zones whose loss does that")
        .Add("fatal_pairs", Shape.List(Shape.Texts),
            survival => survival.FatalPairs.Select(pair => NamesOf([pair.Item1, pair.Item2])),
            "all pairs of nodes whose loss does that, the lower ID first")
        .Add("zones_needing_recovery", Shape.Texts, survival => survival.ZonesNeedingRecovery,
            "zones whose permanent loss needs a forced recovery")
        .Add("zones_losing_partitions", Shape.Texts, survival => survival.ZonesLosingPartitions,
            "zones that have all replicas of some partition")
        .Object;

    private static IEnumerable<string> NamesOf(IEnumerable<TopologyMember> members) =>
        members.Select(member => member.Name);
}
