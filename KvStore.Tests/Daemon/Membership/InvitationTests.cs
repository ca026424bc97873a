using KvStore.Core.Primitives;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Links;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Membership;

internal sealed class InvitationTests
{
    private static readonly DateTimeOffset s_now = new(2026, 12, 18, 17, 0, 30, TimeSpan.Zero);
    private static readonly byte[] s_secret = [.. Enumerable.Range(0, 32).Select(i => (byte)i)];

    [Test]
    public void It_is_one_line_that_can_be_pasted()
    {
        var invitation = new Invitation(new HostPort("10.0.0.1", 7400), null, Invitation.ProofOf(s_secret, s_now));
        var line = $"{invitation}";
        line.ShouldStartWith("kvd-join:10.0.0.1:7400/");
        line.Length.ShouldBeLessThan(80);
        Invitation.TryParse($" {line}\n", out var pasted).ShouldBeTrue();
        pasted.Host.ShouldBe(invitation.Host);
        pasted.Proof.ToArray().ShouldBe(invitation.Proof.ToArray());
        pasted.Key.ShouldBeNull();

        var key = new KeyPin(1, 2);
        Invitation.TryParse($"{invitation with { Key = key }}", out var secured).ShouldBeTrue();
        (secured.Host, secured.Key).ShouldBe((invitation.Host, key));
    }

    [TestCase("")]
    [TestCase("kvd-join:")]
    [TestCase("10.0.0.1:7400/0102030405060708090a0b0c0d0e0f10111213141516")]
    [TestCase("kvd-join:10.0.0.1/0102030405060708090a0b0c0d0e0f10111213141516")]
    [TestCase("kvd-join:10.0.0.1:7400/0102030405060708090a0b0c0d0e0f101112131415")]
    [TestCase("kvd-join:10.0.0.1:7400/0102030405060708090a0b0c0d0e0f1011121314151x")]
    public void What_is_none_is_refused(string text) => Invitation.TryParse(text, out _).ShouldBeFalse();

    [Test]
    public void Only_the_secret_of_the_cluster_makes_one_and_its_expiry_cannot_be_changed()
    {
        var proof = Invitation.ProofOf(s_secret, s_now);
        Invitation.IsGenuine(proof, s_secret).ShouldBeTrue();
        Invitation.IsGenuine(proof, new byte[32]).ShouldBeFalse();
        Invitation.EndOf(proof).ShouldBe(new DateTimeOffset(2026, 12, 19, 17, 0, 0, TimeSpan.Zero));
        for (var i = 0; i < proof.Length; i++)
        {
            proof[i] ^= 1;
            Invitation.IsGenuine(proof, s_secret).ShouldBeFalse($"byte {i}");
            proof[i] ^= 1;
        }

        Invitation.IsGenuine(proof.AsSpan(0, 4), s_secret).ShouldBeFalse();
        Invitation.ReplacedIn(proof).IsNone.ShouldBeTrue();
        Invitation.ReplacedIn(Invitation.ProofOf(s_secret, s_now, new NodeId(3))).ShouldBe(new NodeId(3));
    }
}
