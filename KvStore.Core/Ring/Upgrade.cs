using KvStore.Core.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Ring;

/// <summary>
/// Decides when a cluster begins to write what only a newer release can read: never while a member is away, or runs an older one. Pure functions.
/// </summary>
internal static class Upgrade
{
    /// <summary>Raises the feature level at an operator's request. Returns the given topology if the members support no higher level.</summary>
    /// <exception cref="ChangeRefusedException">A member is away, has not restarted yet, or runs an older release than others.</exception>
    public static Topology Finalize(Topology topology, ClusterView view)
    {
        if (topology.Members.FirstOrDefault(member => !view.IsUp(member.Id)) is { } away)
            throw new ChangeRefusedException(
                $"{away.Name} cannot be reached, and may still have the older release. Start it first"
                + (topology.Members.Length > Topology.MinMembers ? $". If it is lost for good: {Remedy.Leave(away.Name)}" : ""));
        if (topology.Members.FirstOrDefault(member => view.AwaitRestart.Contains(member.Id)) is { } old)
            throw new ChangeRefusedException($"{old.Name} still runs the old program. It restarts by itself as soon as all others are healthy: try again then");
        var common = view.LevelOfAll(topology);
        if (common > topology.Level.Number) return topology.Next(topology.Members, level: FeatureLevel.Of(common.Value));
        if (topology.Members.Any(member => view.Levels[member.Id] > topology.Level.Number))
            throw new ChangeRefusedException(
                $"{topology.Members.First(member => view.Levels[member.Id] == common).Name} runs an older release than other members. Upgrade it first");
        return topology;
    }

    /// <summary>Whether there is something for <see cref="Count"/> to write down.</summary>
    /// <param name="trialMs">For how long all members have run with the level that is on trial.</param>
    /// <param name="hourMs">How long an hour is.</param>
    public static bool HasNews(Topology topology, ClusterView view, long trialMs, long hourMs) =>
        view.LevelOfAll(topology) is { } common && (common != topology.Level.Trial || (common > topology.Level.Number && trialMs >= hourMs));

    /// <summary>Another hour of the trial is over, or all members have another level than before: then the trial starts again.</summary>
    public static Topology Count(Topology topology, ClusterView view)
    {
        if (view.LevelOfAll(topology) is not { } common) return topology;
        var level = topology.Level;
        var hours = common == level.Trial && common > level.Number ? level.TrialHours + 1 : 0;
        var next = hours < UpgradeNews.TrialHours ? level with { Trial = common, TrialHours = (ushort)hours } : FeatureLevel.Of(common);
        return next == level ? topology : topology.Next(topology.Members, level: next);
    }
}
