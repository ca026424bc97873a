using System.ComponentModel;

namespace KvStore.Protocol.Health;

/// <summary>What there is to say while some members run a release that can do more than the cluster uses.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class UpgradeNews
{
    /// <summary>So many hours all members run a newer release before the way back to the older one ends by itself.</summary>
    public const int TrialHours = 7 * 24;

    /// <summary>Sentences for people. Empty if there is nothing to say.</summary>
    public static string Of(ClusterHealth cluster)
    {
        if (cluster.Members.Where(member => member.Status is { AwaitsRestart: true }).ToList() is { Count: > 0 } waiting)
            return $"The program of {NamesOf(waiting)} was replaced. {(waiting.Count == 1 ? "This node restarts" : "These nodes restart one after the other,")} as soon as all others are well.";
        var level = cluster.Topology.Level;
        var newer = cluster.Members.Where(member => member.Status?.FeatureLevel > level.Number).ToList();
        if (newer.Count == 0) return "";
        var release = string.Join(" or ", newer.Select(member => member.Status!.BuildVersion).Distinct());
        if (cluster.Members.Where(member => member.Status?.FeatureLevel <= level.Number).ToList() is { Count: > 0 } older)
            return $"{NamesOf(newer)} {(newer.Count == 1 ? "runs" : "run")} kvd {release}, and {NamesOf(older)} an older release. Upgrade {(older.Count == 1 ? "that one" : "these")}, too.";
        var hours = level.Trial > level.Number ? level.TrialHours : 0;
        if (cluster.Members.Where(member => member.Status is null).ToList() is { Count: > 0 } away)
            return $"All that can be reached run kvd {release}. The way back to {level.Release} stays open until {NamesOf(away)} {(away.Count == 1 ? "has" : "have")} run the new release, too, for {Duration(TrialHours - hours)}.";
        return $"kvd {release} has run everywhere for {Duration(hours)}. The way back to {level.Release} is open for another {Duration(TrialHours - hours)}. To end that now, and use all that is new: 'sudo kvctl cluster finalize-upgrade'.";
    }

    private static string NamesOf(IEnumerable<MemberHealth> members) => Spoken.And(members.Select(member => member.Member.Name));

    private static string Duration(int hours) => hours switch { 0 => "less than an hour", 1 => "1 hour", < 48 => $"{hours} hours", _ => $"{hours / 24} days" };
}
