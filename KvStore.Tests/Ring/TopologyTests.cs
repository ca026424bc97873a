using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Ring;

internal sealed class TopologyTests
{
    private static readonly UInt128 ClusterId = new(0x0123456789ABCDEF, 0xFEDCBA9876543210);

    [Test]
    public void A_topology_round_trips()
    {
        ClusterMember[] members = [Clusters.Member(3, "zone/ä", 64), Clusters.Member(1), Clusters.Member(2, state: MemberState.Vacant),
            Clusters.Member(9, state: MemberState.Leaving)];
        var topology = Topology.Form(ClusterId, 64, members);
        var read = Topology.Decode(topology.Encode());
        read.ClusterId.ShouldBe(ClusterId);
        read.Version.ShouldBe(1UL);
        read.PartitionCount.ShouldBe(64);
        read.Members.ShouldBe(members.OrderBy(m => m.Id));
        for (ushort p = 0; p < 64; p++)
            read.ReplicasOf(new PartitionId(p)).ToArray().ShouldBe(topology.ReplicasOf(new PartitionId(p)).ToArray());
        read.Encode().ShouldBe(topology.Encode());
    }

    [Test]
    public void Former_members_stay_until_an_operator_forgets_them()
    {
        var three = Topology.Form(ClusterId, 16, Clusters.Of(3)).Next(Clusters.Of(4)).Next(Clusters.Of(3), former: [new FormerMember(4, "n4", 1_000)]);
        var read = Topology.Decode(three.Next(Clusters.Of(3)).Encode());
        read.Former.ShouldBe(three.Former);
        read.NameOf(new NodeId(4)).ShouldBe("removed node n4");
        read.Next(Clusters.Of(3), former: []).Encode().Length.ShouldBe(Topology.Form(ClusterId, 16, Clusters.Of(3)).Encode().Length);
    }

    /// <summary>Byte for byte: files and peers of later releases must still read it.</summary>
    [Test]
    public void The_format_is_pinned()
    {
        var text = Convert.ToHexString(Topology.Form(ClusterId, 16, Clusters.Of(3), level: FeatureLevel.Of(7)).Encode());
        text.ShouldStartWith("4B565450" + "0110000000" + "1032547698BADCFEEFCDAB8967452301" + "0208000000" + "0100000000000000" + "0304000000" + "10000000"
            + "045A000000" + "01000101" + "0110000000000000" + "026E31" + "0D" + Convert.ToHexString("10.0.0.1:7400"u8) + "00" + "02000101");
        text[^(2 * (5 + 96 + 14 + 7 + 8))..].ShouldStartWith("0560000000");
        text[^(2 * (7 + 8))..].ShouldStartWith("0802000000" + "0400");
        text.ShouldContain("0709000000" + "07" + "0300" + Convert.ToHexString("0.7"u8) + "07" + "0000");
    }

    [Test]
    public void A_level_below_the_floor_is_raised_and_marked_until_the_next_version([Range(1, 8)] int level)
    {
        var stored = Topology.Form(ClusterId, 16, Clusters.Of(3), level: FeatureLevel.Of((byte)level));
        var read = Topology.Decode(stored.Encode());
        (read.Level, read.IsRaised).ShouldBe((FeatureLevel.Of((byte)Math.Max(level, 7)), level < 7));
        var fenced = Topology.Decode(read.Encode());
        (fenced.Level, fenced.IsRaised, fenced.Version).ShouldBe((read.Level, read.IsRaised, stored.Version));

        var next = Topology.Decode(Change.Finish(fenced, new ClusterView { NowMs = 1 }).Encode());
        (next.Level, next.IsRaised, next.Version).ShouldBe((read.Level, false, stored.Version + (level < 7 ? 1u : 0)));
    }

    /// <summary>Whatever else is in the topology then, an older release names the one to install.</summary>
    [Test]
    public void A_newer_feature_level_says_which_release_it_needs()
    {
        var three = Topology.Form(ClusterId, 16, Clusters.Of(3));
        var trial = three.Next(three.Members, level: FeatureLevel.Floor with { Trial = 8, TrialHours = 30 });
        Topology.Decode(trial.Encode()).Level.ShouldBe(trial.Level);
        var raised = three.Next(three.Members, level: new FeatureLevel(200, "9.9")).Encode();
        var needed = Should.Throw<TopologyException>(() => Topology.Decode(Sealed([.. raised[..^8], 13, 1, 0, 0, 0, 5])));
        needed.Message.ShouldBe("the cluster needs a newer release: install kvd 9.9 or newer here");
        needed.IsOfNewerLevel.ShouldBeTrue();
    }

    /// <summary>Optional fields of a later release are kept. A required field is reported as unknown, not as corruption.</summary>
    [Test]
    public void Fields_of_later_releases_are_kept_or_refused()
    {
        var plain = Topology.Form(ClusterId, 16, Clusters.Of(3)).Encode();
        var later = Sealed([.. plain[..^8], 129, 2, 0, 0, 0, 7, 7, 200, 0, 0, 0, 0]);
        Topology.Decode(later).Encode().ShouldBe(later);
        var needed = Should.Throw<TopologyException>(() => Topology.Decode(Sealed([.. plain[..^8], 13, 1, 0, 0, 0, 5])));
        needed.IsOfNewerRelease.ShouldBeTrue();
        needed.Message.ShouldContain("field 13, which this release does not know");
        Should.Throw<TopologyException>(() => Topology.Decode(Sealed([.. plain[..^8], 3, 4, 0, 0, 0, 16, 0, 0, 0]))).IsOfNewerRelease.ShouldBeFalse();
    }

    [Test]
    public void Every_flipped_bit_is_noticed()
    {
        var bytes = Topology.Form(ClusterId, 16, Clusters.Of(3)).Encode();
        for (var bit = 0; bit < bytes.Length * 8; bit++)
        {
            var corrupt = bytes.ToArray();
            corrupt[bit / 8] ^= (byte)(1 << (bit % 8));
            Should.Throw<TopologyException>(() => Topology.Decode(corrupt));
        }
    }

    [Test]
    public void Every_cut_is_noticed()
    {
        var bytes = Topology.Form(ClusterId, 16, Clusters.Of(3)).Encode();
        for (var length = 0; length < bytes.Length; length++) Should.Throw<TopologyException>(() => Topology.Decode(bytes.AsSpan(0, length)));
    }

    [Test]
    public void Garbage_with_a_valid_checksum_is_refused_without_another_exception()
    {
        var original = Topology.Form(ClusterId, 16, Clusters.Of(4)).Encode();
        const ulong seed = 20261122;
        var random = new Prng(seed);
        for (var run = 0; run < 20_000; run++)
        {
            var bytes = original[..(random.Chance(1, 4) ? random.Next(16, original.Length) : original.Length)];
            for (var edits = random.Next(1, 4); edits > 0; edits--) bytes[random.Next(8, bytes.Length)] = (byte)random.Next(256);
            BitConverter.TryWriteBytes(bytes.AsSpan(^8..), StableHash.Of(bytes.AsSpan(..^8)));
            try
            {
                Topology.Decode(bytes);
            }
            catch (TopologyException)
            {
                continue;
            }
            catch (Exception other)
            {
                Assert.Fail($"seed {seed}, run {run}: {other}");
            }
        }
    }

    [Test]
    public void Lookups_find_what_the_topology_says()
    {
        var topology = Topology.Form(ClusterId, 256, Clusters.Of(5));
        var partition = topology.PartitionOf("user{7}"u8);
        partition.Value.ShouldBe(KeyPartition.Of("7"u8, 256));
        topology.Find(new NodeId(5))!.Name.ShouldBe("n5");
        topology.Find(new NodeId(6)).ShouldBeNull();
        topology.Wanted.MovesFrom(Placement.Place(Clusters.Of(5), 256)).ShouldBe(0);
    }

    [Test]
    public void An_inconsistent_topology_is_refused()
    {
        var good = Clusters.Of(3);
        Refused(() => Topology.Form(0, 16, good), "cluster id");
        Refused(() => With([good[0], good[1], good[2] with { Id = new NodeId(1) }]), "given twice");
        Refused(() => With([good[0], good[1], good[2] with { Name = "n1" }]), "name");
        Refused(() => With([good[0], good[1], good[2] with { Address = good[0].Address }]), "address");
        Refused(() => With([good[0], good[1], good[2] with { Weight = 65 }]), "weight");
        Refused(() => With([good[0], good[1], good[2] with { Zone = new string('z', 256) }]), "zone");
        Refused(() => With([good[0], good[1], good[2] with { Id = new NodeId(4) }]), "not a member");
        Refused(() => With(good, [.. Enumerable.Repeat(new NodeId(1), 48)]), "two replicas on one node");
        Refused(() => With(good, []), "0 replicas");
        Refused(() => With(Clusters.Of(2)), "2 members");
    }

    [Test]
    public void A_topology_replaces_an_older_one_of_its_cluster()
    {
        var three = Topology.Form(ClusterId, 16, Clusters.Of(3));
        var four = three.Next(Clusters.Of(4));
        four.Replaces(three).ShouldBeTrue();
        three.Replaces(four).ShouldBeFalse();
        four.Replaces(four).ShouldBeFalse();
        Refused(() => Topology.Form(2, 16, Clusters.Of(3)).Next(Clusters.Of(3)).Replaces(three), "cluster");
        Refused(() => Topology.Form(ClusterId, 32, Clusters.Of(3)).Next(Clusters.Of(3)).Replaces(three), "partitions");

        // The fourth goes. Another node gets an id of its own.
        var again = four.Next(Clusters.Of(3));
        again.NextNodeId.ShouldBe(new NodeId(5));
        Topology.Decode(again.Encode()).NextNodeId.ShouldBe(new NodeId(5));
        Refused(() => again.Next(Clusters.Of(4)), "n4 has the id n4 of another node");
        again.Next([.. Clusters.Of(3), Clusters.Member(5)]).Replaces(three).ShouldBeTrue();
        Refused(() => three.Next([.. Clusters.Of(2), Clusters.Member(3) with { Incarnation = 7 }]), "of another node");
    }

    private static Topology With(ClusterMember[] members, NodeId[]? wanted = null)
    {
        wanted ??= [.. Enumerable.Range(0, 48).Select(i => new NodeId((ushort)((i % 3) + 1)))];
        return new Topology(ClusterId, 1, 16, new NodeId(5), members, new Placement(wanted));
    }

    private static byte[] Sealed(byte[] document) => [.. document, .. BitConverter.GetBytes(StableHash.Of(document))];

    private static void Refused(Action action, string why) => Should.Throw<TopologyException>(action).Message.ShouldContain(why);
}
