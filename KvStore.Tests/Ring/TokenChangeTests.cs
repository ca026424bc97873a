using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Ring;

/// <summary>An operator can change a token only after seeing its current state.</summary>
public sealed class TokenChangeTests
{
    private static readonly AccessToken s_shop = new("shop", AccessRole.Write) { Hash = AccessToken.HashOf([1]) };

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

    private static Topology Apply(Topology topology, AccessToken token, AccessToken? before) =>
        Change.Apply(topology, new ChangeRequest.Admit(token, before?.Secrets ?? default), new ClusterView { NowMs = 1_000 }).Topology;
}
