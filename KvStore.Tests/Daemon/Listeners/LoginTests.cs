using System.Text;
using KvStore.Core.Node.Requests;
using KvStore.Daemon.Listeners;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class LoginTests
{
    private static readonly byte[] s_secret = [1, 2, 3];
    private static readonly AccessToken s_token = new("t", AccessRole.Read) { Hash = AccessToken.HashOf(s_secret), EndsMs = 1_000 };

    [Test]
    public void Only_known_secrets_are_admitted()
    {
        var host = new StubHost { TimeMs = 999 }.Secure(s_token);
        Encrypted(host, s_secret).ShouldNotBeNull().Principal.ShouldBe(new Principal(Identity.Token, "h", s_token));
        Encrypted(host, host.Cluster!.Credentials!.Secret).ShouldNotBeNull().Principal.ShouldBe(new Principal(Identity.Member, "h"));
        Encrypted(host, new byte[] { 1, 2, 4 }).ShouldBeNull();
        Encrypted(host, default).ShouldBeNull();
        host.TimeMs = 1_000;
        Encrypted(host, s_secret).ShouldBeNull("it has expired");
        host.Notes.Count.ShouldBe(3);
    }

    [Test]
    public void A_secret_in_plain_text_is_refused_and_reported_as_leaked()
    {
        var log = new CollectedLog();
        Login.Authenticate(new StubHost().Secure(s_token), "h", s_secret, key: null, log, out var failure).ShouldBeNull();
        failure.ShouldBe(LoginFailure.PlainText);
        log.Messages.ShouldHaveSingleItem().ShouldContain("the token t without encryption");
    }

    [Test]
    public void A_login_follows_its_token()
    {
        var host = new StubHost().Secure(s_token);
        var (login, expiring) = (Encrypted(host, s_secret)!, Encrypted(host, s_secret)!);
        host.Secure(s_token with { Role = AccessRole.Write });
        (login.Revalidate(), expiring.Revalidate(), login.Token!.Role).ShouldBe((true, true, AccessRole.Write));
        host.TimeMs = 1_000;
        expiring.Revalidate().ShouldBeFalse("it has expired");
        host.Secure().TimeMs = 0;
        login.Revalidate().ShouldBeFalse("it was revoked");
    }

    [Test]
    public void An_anonymous_client_loses_its_rights_as_soon_as_the_cluster_is_secured([Values] bool admitsAnybody)
    {
        var host = new StubHost();
        var login = Login.Authenticate(host, "h", default, key: null, NullLogger.Instance, out _).ShouldNotBeNull();
        login.Principal.ShouldBe(new Principal(Identity.Anonymous, "h"));
        var anybody = new AccessToken("anybody", AccessRole.Read) { Hash = AccessToken.HashOf([]) };
        host.Secure(admitsAnybody ? anybody : s_token);
        login.Principal.ShouldBe(admitsAnybody ? new Principal(Identity.Token, "h", anybody) : null);
        login.WasNarrowed.ShouldBe(admitsAnybody);
    }

    /// <summary>Rights are a role, a prefix and a read prefix.</summary>
    [TestCase("Write a/ b/", "Write a/ b/", false)]
    [TestCase("Write a/ b/", "Write", false)]
    [TestCase("Write a/1 a/2", "Write a/", false)]
    [TestCase("Read b/", "Write a/ b/", false)]
    [TestCase("Monitor", "Read a/", false)]
    [TestCase("Read", "Backup", false)]
    [TestCase("Write", "Write a/", true)]
    [TestCase("Write a/ b/", "Write a/", true)]
    [TestCase("Write a/", "Write a/1 a/", true)]
    [TestCase("Write a/", "Read", true)]
    [TestCase("Backup", "Write", true)]
    [TestCase("Read", "Monitor", true)]
    public void A_login_remembers_that_it_has_lost_a_right(string old, string next, bool isNarrowed)
    {
        var host = new StubHost().Secure(TokenOf(old));
        var login = Encrypted(host, s_secret)!;
        for (var topologies = 0; topologies < 2; topologies++)
        {
            host.Secure(TokenOf(next));
            (login.Revalidate(), login.WasNarrowed).ShouldBe((true, isNarrowed));
        }

        static AccessToken TokenOf(string rights)
        {
            var words = rights.Split(' ');
            var prefixes = words[1..].Select(word => (ReadOnlyMemory<byte>)Encoding.UTF8.GetBytes(word)).ToList();
            var role = Enum.Parse<AccessRole>(words[0]);
            return s_token with { Role = role, Prefixes = [.. prefixes.Take(1)], ReadPrefixes = [.. prefixes.Skip(1)] };
        }
    }

    private static Login? Encrypted(StubHost host, ReadOnlyMemory<byte> secret) =>
        Login.Authenticate(host, "h", secret, host.Keys[0].Pin, NullLogger.Instance, out _);
}
