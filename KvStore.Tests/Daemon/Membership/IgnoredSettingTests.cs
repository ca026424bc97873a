using KvStore.Daemon.Membership.Joining;
using KvStore.Tests.Ring;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Membership;

/// <summary>The name and the zone of a node count only when it joins.</summary>
internal sealed class IgnoredSettingTests
{
    [TestCase("host1", "a", "")]
    [TestCase("host", "a", "node.name is 'host', but the cluster calls this node 'host1'")]
    [TestCase("host1", "b",
        "node.zone is 'b', but for the cluster this node is in the zone 'a'. To change that: 'sudo kvctl cluster rebalance --zone host1=b'")]
    [TestCase("host1", "", "")]
    public void A_member_says_what_it_ignores(string name, string zone, string said) =>
        string.Join("; ", BootstrapAndJoin.Ignored(name, zone, Clusters.Member(1, "a") with { Name = "host1" })).ShouldBe(said);

    [Test]
    public void A_number_that_the_cluster_has_added_to_the_name_is_no_difference() =>
        BootstrapAndJoin.Ignored("host", "", Clusters.Member(7) with { Name = "host-7" }).ShouldBeEmpty();
}
