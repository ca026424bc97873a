using KvStore.Core.Health;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Ring;

/// <summary>Tests when a cluster raises its feature level.</summary>
internal sealed class UpgradeTests
{
    private const long HourMs = 3_600_000;

    private static readonly Topology s_old = Topology.Form(1, 16, Clusters.Of(3), level: FeatureLevel.Floor);

    [Test]
    public void An_operator_can_finalize_when_all_members_run_the_newer_release()
    {
        Refused(ViewOf(8, 8, 7)).ShouldBe("n3 runs an older release than other members. Upgrade it first");
        Refused(ViewOf(8, 7, 8) with { Down = [new NodeId(3)] }).ShouldBe("n3 cannot be reached, and may still have the older release. Start it first");
        Refused(ViewOf(7, 7, 7) with { AwaitRestart = [new NodeId(2)] })
            .ShouldBe("n2 still runs the old program. It restarts by itself as soon as all others are healthy: try again then");
        var raised = Upgrade.Finalize(s_old, ViewOf(8, 8, 8));
        raised.Level.ShouldBe(FeatureLevel.Newest);
        Upgrade.Finalize(raised, ViewOf(8, 8, 8)).ShouldBeSameAs(raised);
        Upgrade.Finalize(s_old, ViewOf(7, 7, 7)).ShouldBeSameAs(s_old, "no member supports a higher level");
        raised.Next(Clusters.Of(4)).Level.ShouldBe(FeatureLevel.Newest, "it never falls");
    }

    [Test]
    public void An_upgrade_is_finalized_automatically_after_a_week_of_full_hours()
    {
        var topology = s_old;
        HasNews(topology, 8, 8, 7).ShouldBeFalse("one is older");
        HasNews(topology, 8, 8, 8).ShouldBeTrue("the trial begins");
        topology = Upgrade.Count(topology, ViewOf(8, 8, 8));
        (topology.Level.Number, topology.Level.Trial, topology.Level.TrialHours).ShouldBe(((byte)7, (byte)8, (ushort)0));
        for (var hour = 1; hour < UpgradeNews.TrialHours; hour++)
        {
            HasNews(topology, 8, 8, 8).ShouldBeFalse("the hour is not over");
            Upgrade.HasNews(topology, ViewOf(8, 8, 8), HourMs, HourMs).ShouldBeTrue();
            topology = Upgrade.Count(topology, ViewOf(8, 8, 8));
            topology.Level.TrialHours.ShouldBe((ushort)hour);
            Upgrade.Count(topology, ViewOf(8, 8, 8) with { Down = [new NodeId(2)] }).ShouldBeSameAs(topology, "a member is away");
        }

        Upgrade.Count(topology, ViewOf(8, 8, 8)).Level.ShouldBe(FeatureLevel.Newest);

        // An operator installs the older release again.
        HasNews(topology, 7, 8, 8).ShouldBeTrue();
        Upgrade.Count(topology, ViewOf(7, 8, 8)).Level.ShouldBe(s_old.Level);
    }

    /// <summary>A second upgrade within the week has a week of its own.</summary>
    [Test]
    public void Each_release_has_its_own_trial()
    {
        var topology = s_old.Next(s_old.Members, level: s_old.Level with { Trial = 8, TrialHours = 160 });
        var next = Upgrade.Count(topology, ViewOf(9, 10, 9)).Level;
        (next.Number, next.Trial, next.TrialHours).ShouldBe(((byte)7, (byte)9, (ushort)0));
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
