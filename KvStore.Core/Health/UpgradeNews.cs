namespace KvStore.Core.Health;

/// <summary>Describes an upgrade in progress: some members support a higher feature level than the cluster uses.</summary>
internal static class UpgradeNews
{
    /// <summary>How many hours all members run a newer release before the upgrade is finalized automatically, which rules out a downgrade.</summary>
    public const int TrialHours = 7 * 24;

    /// <summary>Returns sentences for the operator. Empty if no upgrade is in progress.</summary>
    public static string Of(ClusterHealth cluster) =>
        HaltOf(cluster) is { } halt ? $"{halt.What}. {halt.Advice}" : ProgressOf(cluster);

    /// <summary>Says why an upgrade has stopped, and how to continue. Null if it has not.</summary>
    internal static (string What, string Advice)? HaltOf(ClusterHealth cluster)
    {
        var running = cluster.Members.Where(member => member.Status is not null).ToList();
        var lost = RestartTurn.Awaited(cluster).Except(running.Select(member => member.Member.Name)).ToList();
        if (lost.Count == 0) return null;
        var waiting = running.FindAll(member => member.Status!.AwaitsRestart);
        var what = $"{Spoken.And(lost)} {(lost.Count == 1 ? "has" : "have")} not come back during an upgrade, "
            + $"so no other node restarts automatically{(waiting.Count > 0 ? $" (waiting: {NamesOf(waiting)})" : "")}";
        var next = waiting.Concat(running).First().Member;
        var isMember = cluster.Members.Any(member => lost.Contains(member.Member.Name));
        var remedy = !isMember && StopSafety.Of(cluster, [next.Node]).IsSafe
            ? $"install a release that works on all hosts. When {next.Name} is listed as waiting, restart it yourself: "
                + "the others follow after it has run for a minute."
            : $"install a release that works on all hosts, on that of {lost[0]} last, and start {lost[0]}.";
        return (what, $"On the host of {lost[0]}, 'sudo journalctl -u kvd' says why. To continue, {remedy}{ForAbsent(cluster)}");
    }

    private static string ProgressOf(ClusterHealth cluster)
    {
        if (cluster.Members.Where(member => member.Status is { AwaitsRestart: true }).ToList() is { Count: > 0 } waiting)
            return $"The binary of {NamesOf(waiting)} was replaced. "
                + $"{(waiting.Count == 1 ? "This node restarts" : "These nodes restart one after the other,")} as soon as all others are healthy."
                + ForAbsent(cluster);
        var level = cluster.Topology.Level;
        var newer = cluster.Members.Where(member => member.Status?.FeatureLevel > level.Number).ToList();
        if (newer.Count == 0) return "";
        var release = string.Join(" or ", newer.Select(member => member.Status!.BuildVersion).Distinct());
        if (cluster.Members.Where(member => member.Status?.FeatureLevel <= level.Number).ToList() is { Count: > 0 } older)
            return $"{NamesOf(newer)} {(newer.Count == 1 ? "runs" : "run")} kvd {release}, and {NamesOf(older)} an older release. "
                + $"Upgrade {(older.Count == 1 ? "that one" : "these")}, too.";
        var hours = level.Trial > level.Number ? level.TrialHours : 0;
        if (cluster.Members.Where(member => member.Status is null).ToList() is { Count: > 0 } away)
            return $"All reachable nodes run kvd {release}. A downgrade to {level.Release} stays possible until {NamesOf(away)} "
                + $"{(away.Count == 1 ? "has" : "have")} run the new release, too, for {Duration(TrialHours - hours)}.{ForAbsent(cluster)}";
        return $"kvd {release} has run everywhere for {Duration(hours)}. "
            + $"A downgrade to {level.Release} is possible for another {Duration(TrialHours - hours)}. "
            + "To rule that out now, and enable the new features: 'sudo kvctl cluster finalize-upgrade'.";
    }

    /// <summary>An upgrade waits for an absent member, although the cluster needs none of its data.</summary>
    private static string ForAbsent(ClusterHealth cluster) =>
        cluster.Members.FirstOrDefault(member => member is { Member.IsAbsent: true, Status: null })?.Member.Name is { } name
            ? $" If {name} is lost for good: {Remedy.Leave(name)}."
            : "";

    private static string NamesOf(IEnumerable<MemberHealth> members) => Spoken.And(members.Select(member => member.Member.Name));

    private static string Duration(int hours) => hours switch { 0 => "less than an hour", 1 => "1 hour", < 48 => $"{hours} hours", _ => $"{hours / 24} days" };
}
