using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Ring;

/// <summary>An operator can change a token only after seeing its current state.</summary>
internal sealed class TokenChangeTests
{
    private static readonly AccessToken s_shop = new("shop", AccessRole.Write) { Hash = AccessToken.HashOf([1]) };
    private static readonly AccessToken s_narrow =
        s_shop with { Prefixes = ["state/"u8.ToArray()], ReadPrefixes = ["env/"u8.ToArray()] };

    [Test]
    public void Two_operators_do_not_undo_each_others_secrets()
    {
        var topology = Apply(Topology.Form(1, 16, Clusters.Of(3), isSecured: true), s_shop, before: null);
        var rotated = s_shop with { NextHash = AccessToken.HashOf([2]) };
        topology = Apply(topology, rotated, s_shop);
        Should.Throw<ChangeRefusedException>(() => Apply(topology, s_shop with { NextHash = AccessToken.HashOf([3]) }, s_shop))
            .Message.ShouldContain("another operator has changed the token shop meanwhile");
        Should.Throw<ChangeRefusedException>(() => Apply(topology, s_shop with { Role = AccessRole.Read }, before: null));
        Apply(topology, rotated.Replaced(), rotated).Tokens!.Value.Single().Secrets.ToArray().ShouldBe(AccessToken.HashOf([2]));
    }

    [Test]
    public void A_change_that_is_sent_again_has_the_same_answer()
    {
        var topology = Apply(Topology.Form(1, 16, Clusters.Of(3), isSecured: true), s_shop, before: null);
        topology = Apply(topology, s_shop, before: null);
        var rotated = s_shop with { NextHash = AccessToken.HashOf([2]) };
        Apply(Apply(topology, rotated, s_shop), rotated, s_shop).Tokens!.Value.Single().Secrets.ToArray().ShouldBe(rotated.Secrets.ToArray());
    }

    /// <summary>The node that led is away now, and has the new key already.</summary>
    [Test]
    public void A_new_key_that_is_sent_again_has_the_same_answer()
    {
        var change = new ChangeRequest.ChangeSecrets([new byte[32], Enumerable.Repeat((byte)1, 32).ToArray()], IsOldForClients: false);
        var topology = Change.Apply(Topology.Form(1, 16, Clusters.Of(3), isSecured: true), change, new ClusterView { NowMs = 1_000 }).Topology;
        topology.Secrets.Length.ShouldBe(2);
        Change.Apply(topology, change, new ClusterView { NowMs = 2_000, Down = [new NodeId(1)] }).Topology.ShouldBeSameAs(topology);
    }

    [Test]
    public void An_update_changes_only_rights_may_be_repeated_and_overwrites_no_other()
    {
        var rotated = s_shop with { NextHash = AccessToken.HashOf([2]), EndsMs = 5 };
        var topology = Update(With(rotated), s_narrow);
        var stored = TopologyCodec.Decode(TopologyCodec.Encode(topology)).Tokens!.Value.Single();
        (stored.HasRightsOf(s_narrow), stored.EndsMs).ShouldBe((true, 5UL));
        stored.Secrets.ToArray().ShouldBe(rotated.Secrets.ToArray());
        Update(topology, s_narrow).ShouldBeSameAs(topology);
        RefusalOf(() => Update(topology, s_shop with { Role = AccessRole.Read })).ShouldContain("another operator");
        RefusalOf(() => Update(Apply(topology, new ChangeRequest.Revoke("shop")), s_narrow)).ShouldContain("no token");
    }

    [Test]
    public void A_rotation_keeps_the_stored_rights()
    {
        var rotated = s_shop with { NextHash = AccessToken.HashOf([2]) };
        var topology = Apply(Apply(Update(With(s_shop), s_narrow), rotated, s_shop), rotated.Replaced(), rotated);
        topology.Tokens!.Value.Single().HasRightsOf(s_narrow).ShouldBeTrue();
    }

    [Test]
    public void An_update_saves_no_old_secret_from_a_key_rotation([Values] bool isRotated)
    {
        ReadOnlyMemory<byte>[] keys = [new byte[32], Enumerable.Repeat((byte)1, 32).ToArray()];
        var topology = Apply(With(s_shop), new ChangeRequest.ChangeSecrets(keys, IsOldForClients: false));
        topology = Update(Apply(topology, new ChangeRequest.ChangeSecrets(keys, IsOldForClients: true)), s_narrow);
        if (isRotated) topology = Apply(topology, s_shop with { NextHash = AccessToken.HashOf([2]) }, s_shop);
        var left = Apply(topology, new ChangeRequest.ChangeSecrets([keys[1]], IsOldForClients: false)).Tokens!.Value;
        left.Count(token => token.Has(s_shop.Hash.Span)).ShouldBe(0);
        left.Count(token => token.HasRightsOf(s_narrow)).ShouldBe(isRotated ? 1 : 0);
    }

    [Test]
    public void Creation_and_update_refuse_the_same_rights()
    {
        Refuses(s_narrow with { Prefixes = [] }, "needs --prefix");
        Refuses(s_narrow with { ReadPrefixes = [default] }, "a prefix has 1 to");
        Refuses(s_narrow with { ReadPrefixes = ["state/a"u8.ToArray()] }, "could still write");
        Refuses(s_narrow with { Prefixes = [.. Enumerable.Repeat(s_narrow.Prefixes[0], 16)] }, "at most 16");
        Refuses(s_narrow with { Role = AccessRole.Backup }, "cannot have a prefix");

        static void Refuses(AccessToken token, string reason)
        {
            RefusalOf(() => With(token)).ShouldContain(reason);
            RefusalOf(() => Update(With(s_shop), token)).ShouldContain(reason);
        }
    }

    [Test]
    public void A_secret_that_was_revoked_or_rotated_out_never_returns()
    {
        var rotated = s_shop with { NextHash = AccessToken.HashOf([2]) };
        var finished = Apply(Apply(With(s_shop), rotated, s_shop), rotated.Replaced(), rotated);
        RefusalOf(() => Apply(finished, rotated.Replaced() with { NextHash = s_shop.Hash }, rotated.Replaced()))
            .ShouldContain("was revoked");

        var revoked = Topology.Decode(Apply(finished, new ChangeRequest.Revoke("shop")).Encode());
        foreach (var old in (AccessToken[])[s_shop, rotated.Replaced(), s_shop with { Name = "other" }])
            RefusalOf(() => Apply(revoked, old, before: null)).ShouldContain("was revoked");
        Apply(revoked, s_shop with { Hash = AccessToken.HashOf([3]) }, before: null).Tokens!.Value.Length.ShouldBe(1);
    }

    [Test]
    public void The_oldest_spent_credential_gives_way_at_the_limit()
    {
        var full = SpentCredentials.None.With(Enumerable.Range(1, SpentCredentials.MaxCount).Select(n => (ulong)n));
        var next = full.With([0]);
        (next.All.Length, next.Has(1), next.Has(2), next.Has(0))
            .ShouldBe((SpentCredentials.MaxCount, false, true, true));
    }

    [Test]
    public void Until_the_upgrade_is_final_the_topology_has_nothing_that_the_last_release_cannot_read()
    {
        var topology = With(s_shop, FeatureLevel.Of(7));
        topology.Tokens!.Value.Single().ReadsSinceMs.ShouldBe(0UL);
        Apply(topology, new ChangeRequest.Revoke("shop")).Spent.All.ShouldBeEmpty();
    }

    [Test]
    public void Only_a_new_right_to_read_moves_the_date_of_the_rights()
    {
        var (created, later) = (With(s_narrow), new ClusterView { NowMs = 5_000 });
        DateAfter(s_narrow with { Role = AccessRole.Read }).ShouldBe(1_000UL);
        DateAfter(s_narrow with { ReadPrefixes = ["e"u8.ToArray()] }).ShouldBe(5_000UL);

        ulong DateAfter(AccessToken wanted) => Topology.Decode(
            Change.Apply(created, new ChangeRequest.UpdateToken(s_narrow, wanted), later).Topology.Encode())
            .Tokens!.Value.Single().ReadsSinceMs;
    }

    private static string RefusalOf(Func<Topology> change) => Should.Throw<ChangeRefusedException>(change).Message;

    private static Topology With(AccessToken token, FeatureLevel? level = null) =>
        Apply(Topology.Form(1, 16, Clusters.Of(3), isSecured: true, level), token, before: null);

    private static Topology Update(Topology topology, AccessToken wanted) =>
        Apply(topology, new ChangeRequest.UpdateToken(s_shop, wanted));

    private static Topology Apply(Topology topology, ChangeRequest change) =>
        Change.Apply(topology, change, new ClusterView { NowMs = 1_000 }).Topology;

    private static Topology Apply(Topology topology, AccessToken token, AccessToken? before) =>
        Apply(topology, new ChangeRequest.Admit(token, before?.Secrets ?? default));
}
