using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>What a cluster survives, as a part of a status or a plan.</summary>
internal static class SurvivalFields
{
    private const string Name = "survival";

    private static readonly Shape s_names = Shape.List(Shape.Text);

    public static Shape Shape { get; } = Shape.Object(
        new Field("sentence", Shape.Text, "human-readable summary"),
        new Field("known", Shape.Flag, "false while voters are not reported; every loss then counts as harmful"),
        new Field("failed_nodes", s_names, "nodes that cannot make up a quorum now; the other lists leave them out"),
        new Field("fatal_nodes", s_names, "nodes whose loss stops strong writes in some partition"),
        new Field("fatal_zones", s_names, "zones whose loss does that"),
        new Field("fatal_pairs", Shape.List(s_names), "all pairs of nodes whose loss does that, the lower ID first"),
        new Field("zones_needing_recovery", s_names, "zones whose permanent loss needs a forced recovery"),
        new Field("zones_losing_partitions", s_names, "zones that have all replicas of some partition"));

    /// <param name="survival">Null is written as null.</param>
    public static DocumentWriter Survival(this DocumentWriter document, Survival? survival, bool isPlanned = false)
    {
        if (survival is null) return document.Text(Name, null);
        var json = document.Json;
        json.WriteStartObject(Name);
        document
            .Text("sentence", isPlanned ? survival.Afterwards : survival.Sentence)
            .Flag("known", survival.IsKnown)
            .Texts("failed_nodes", NamesOf(survival.Failed))
            .Texts("fatal_nodes", NamesOf(survival.FatalNodes))
            .Texts("fatal_zones", survival.FatalZones);
        json.WriteStartArray("fatal_pairs");
        foreach (var (one, other) in survival.FatalPairs)
        {
            json.WriteStartArray();
            json.WriteStringValue(one.Name);
            json.WriteStringValue(other.Name);
            json.WriteEndArray();
        }

        json.WriteEndArray();
        document.Texts("zones_needing_recovery", survival.ZonesNeedingRecovery)
            .Texts("zones_losing_partitions", survival.ZonesLosingPartitions);
        json.WriteEndObject();
        return document;
    }

    private static IEnumerable<string> NamesOf(IEnumerable<TopologyMember> members) =>
        members.Select(member => member.Name);
}
