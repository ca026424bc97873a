using KvStore.Core.Ring;
using KvStore.Daemon.Listeners;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Ring;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class RecentTokensTests
{
    private static readonly byte[] s_hash = AccessToken.HashOf([1]);
    private static readonly AccessToken s_token = new("shop", AccessRole.Read) { Hash = s_hash };

    private SimWorld _world = null!;
    private RecentTokens _tokens = null!;
    private Topology _topology = null!;

    [SetUp]
    public void Start()
    {
        _world = new SimWorld(seed: 1);
        _tokens = new RecentTokens(new SimClock(_world));
        _topology = Topology.Form(1, 16, Clusters.Of(3), isSecured: true);
        Change(s_token);
    }

    [Test]
    public void Each_change_after_the_start_is_one_event()
    {
        var first = _topology;
        var rotated = s_token with { NextHash = AccessToken.HashOf([2]) };
        var writer = rotated.Replaced() with { Role = AccessRole.Write };
        AccessToken[] steps = [s_token, rotated, rotated.Replaced(), writer, writer with { EndsMs = 1 }];
        foreach (var token in steps) Change(token);
        _tokens.NoteRefusal(s_hash).ShouldBe("shop");
        _tokens.Follow(first);
        Change();
        Change(s_token);
        string.Join(", ", _tokens.Events().Select(entry => entry.Text["The token shop ".Length..])).ShouldBe(
            "has a new secret, has lost its old secret, has other rights, has another expiry, "
            + "was revoked, was created");
    }

    [Test]
    public void A_refusal_is_reported_for_a_minute_or_until_its_token_returns([Values] bool returns)
    {
        Change();
        _tokens.NoteRefusal(AccessToken.HashOf([9])).ShouldBeNull();
        _tokens.Refused().ShouldBeEmpty();
        _tokens.NoteRefusal(s_hash).ShouldBe("shop");
        _tokens.Refused().ShouldBe(["shop"]);
        if (returns) Change(s_token);
        else _world.RunFor((RecentTokens.ReportedMs + 1) * 1_000_000);
        _tokens.Refused().ShouldBeEmpty();
    }

    private void Change(params AccessToken[] tokens) =>
        _tokens.Follow(_topology = _topology.Next(_topology.Members, tokens: [.. tokens]));
}
