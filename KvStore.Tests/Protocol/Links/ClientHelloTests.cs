using System.Buffers;
using System.Net.Security;
using System.Security.Authentication;
using KvStore.Protocol.Links;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Links;

public sealed class ClientHelloTests
{
    [TestCase(SslProtocols.Tls12, false)]
    [TestCase(SslProtocols.Tls13, true)]
    [TestCase(SslProtocols.None, true)]
    public void The_versions_are_known_when_the_record_is_complete(SslProtocols versions, bool hasTls13)
    {
        var hello = HelloOf(versions);
        for (var length = 0; length < hello.Length; length++)
            ClientHello.OffersTls13(new ReadOnlySequence<byte>(hello, 0, length)).ShouldBeNull();
        ClientHello.OffersTls13(new ReadOnlySequence<byte>(hello)).ShouldBe(hasTls13);
    }

    [Test]
    public void A_record_with_any_byte_changed_gets_an_answer()
    {
        var hello = HelloOf(SslProtocols.None);
        byte[] changed = [.. hello, .. new byte[16 << 10]];
        for (var step = 0; step < 256 * hello.Length; step++)
        {
            changed[step / 256]++;
            ClientHello.OffersTls13(new ReadOnlySequence<byte>(changed)).ShouldNotBeNull();
            ClientHello.Offers(new ReadOnlySequence<byte>(changed), new("kvd-http/1")).ShouldBe(false);
        }
    }

    private static byte[] HelloOf(SslProtocols versions)
    {
        var sent = new MemoryStream();
        using var tls = new SslStream(sent);
        Should.Throw<IOException>(() => tls.AuthenticateAsClient("kvd", null, versions, false));
        return sent.ToArray();
    }
}
