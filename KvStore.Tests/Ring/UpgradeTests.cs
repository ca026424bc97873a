using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Ring;

/// <summary>Tests when a cluster raises its feature level.</summary>
public sealed class UpgradeTests
{
    private const long HourMs = 3_600_000;

    private static readonly Topology s_old = Topology.Form(1, 16, Clusters.Of(3), level: FeatureLevel.First);

    [Test]
    public void An_operator_can_finalize_when_all_members_run_the_newer_release()
    {
        Refused(ViewOf(2, 2, 1)).ShouldBe("n3 runs an older release than other members. Upgrade it first");
        Refused(ViewOf(2, 1, 2) with { Down = [new NodeId(3)] }).ShouldBe("n3 cannot be reached, and may still have the older release. Start it first");
        Refused(ViewOf(1, 1, 1) with { AwaitRestart = [new NodeId(2)] })
            .ShouldBe("n2 still runs the old program. It restarts by itself as soon as all others are healthy: try again then");
        var raised = Upgrade.Finalize(s_old, ViewOf(2, 2, 2));
        raised.Level.ShouldBe(FeatureLevel.Of(2));
        Upgrade.Finalize(raised, ViewOf(2, 2, 2)).ShouldBeSameAs(raised);
        Upgrade.Finalize(s_old, ViewOf(1, 1, 1)).ShouldBeSameAs(s_old, "no member supports a higher level");
        raised.Next(Clusters.Of(4)).Level.ShouldBe(FeatureLevel.Of(2), "it never falls");
    }

    [Test]
    public void An_upgrade_is_finalized_automatically_after_a_week_of_full_hours()
    {
        var topology = s_old;
        HasNews(topology, 2, 2, 1).ShouldBeFalse("one is older");
        HasNews(topology, 2, 2, 2).ShouldBeTrue("the trial begins");
        topology = Upgrade.Count(topology, ViewOf(2, 2, 2));
        (topology.Level.Number, topology.Level.Trial, topology.Level.TrialHours).ShouldBe(((byte)1, (byte)2, (ushort)0));
        for (var hour = 1; hour < UpgradeNews.TrialHours; hour++)
        {
            HasNews(topology, 2, 2, 2).ShouldBeFalse("the hour is not over");
            Upgrade.HasNews(topology, ViewOf(2, 2, 2), HourMs, HourMs).ShouldBeTrue();
            topology = Upgrade.Count(topology, ViewOf(2, 2, 2));
            topology.Level.TrialHours.ShouldBe((ushort)hour);
            Upgrade.Count(topology, ViewOf(2, 2, 2) with { Down = [new NodeId(2)] }).ShouldBeSameAs(topology, "a member is away");
        }

        Upgrade.Count(topology, ViewOf(2, 2, 2)).Level.ShouldBe(FeatureLevel.Of(2));

        // An operator installs the older release again.
        HasNews(topology, 1, 2, 2).ShouldBeTrue();
        Upgrade.Count(topology, ViewOf(1, 2, 2)).Level.ShouldBe(s_old.Level);
    }

    /// <summary>A second upgrade within the week has a week of its own.</summary>
    [Test]
    public void Each_release_has_its_own_trial()
    {
        var topology = s_old.Next(s_old.Members, level: s_old.Level with { Trial = 2, TrialHours = 160 });
        var next = Upgrade.Count(topology, ViewOf(3, 4, 3)).Level;
        (next.Number, next.Trial, next.TrialHours).ShouldBe(((byte)1, (byte)3, (ushort)0));
    }

    private static bool HasNews(Topology topology, params byte[] levels) => Upgrade.HasNews(topology, ViewOf(levels), HourMs - 1, HourMs);

    private static string Refused(ClusterView sight) =>
        Should.Throw<ChangeRefusedException>(() => Change.Apply(s_old, new ChangeRequest.FinalizeUpgrade(), sight)).Message;

    private static ClusterView ViewOf(params byte[] levels) => new()
    {
        NowMs = 1_000,
        Levels = levels.Select((level, i) => (Node: new NodeId((ushort)(i + 1)), level)).ToDictionary(member => member.Node, member => member.level),
    };
}
