using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Ring;

/// <summary>
/// Decides when a cluster begins to write what only a newer release can read: never while a member is away, or runs an older one. Pure functions.
/// </summary>
public static class Upgrade
{
    /// <summary>An operator wants to wait no longer. Returns the given document if the members can do no more than the cluster does already.</summary>
    /// <exception cref="ChangeRefusedException">A member is away, has not restarted yet, or runs an older release than others.</exception>
    public static Topology Finalize(Topology topology, ClusterView sight)
    {
        if (topology.Members.FirstOrDefault(member => !sight.IsUp(member.Id)) is { } away)
            throw new ChangeRefusedException($"{away.Name} cannot be reached, and may still have the older release. Start it first");
        if (topology.Members.FirstOrDefault(member => sight.AwaitRestart.Contains(member.Id)) is { } old)
            throw new ChangeRefusedException($"{old.Name} still runs the old program. It restarts by itself as soon as all others are well: try again then");
        var common = sight.LevelOfAll(topology);
        if (common > topology.Level.Number) return topology.Next(topology.Members, level: FeatureLevel.Of(common.Value));
        if (topology.Members.Any(member => sight.Levels[member.Id] > topology.Level.Number))
            throw new ChangeRefusedException($"{topology.Members.First(member => sight.Levels[member.Id] == common).Name} runs an older release than other members. Upgrade it first");
        return topology;
    }

    /// <summary>Whether there is something for <see cref="Count"/> to write down.</summary>
    /// <param name="trialMs">For how long all members have run with the level that is on trial.</param>
    /// <param name="hourMs">How long an hour is.</param>
    public static bool HasNews(Topology topology, ClusterView sight, long trialMs, long hourMs) =>
        sight.LevelOfAll(topology) is { } common && (common != topology.Level.Trial || (common > topology.Level.Number && trialMs >= hourMs));

    /// <summary>Another hour of the trial is over, or all members have another level than before: then the trial begins anew.</summary>
    public static Topology Count(Topology topology, ClusterView sight)
    {
        if (sight.LevelOfAll(topology) is not { } common) return topology;
        var level = topology.Level;
        var hours = common == level.Trial && common > level.Number ? level.TrialHours + 1 : 0;
        var next = hours < UpgradeNews.TrialHours ? level with { Trial = common, TrialHours = (ushort)hours } : FeatureLevel.Of(common);
        return next == level ? topology : topology.Next(topology.Members, level: next);
    }
}
