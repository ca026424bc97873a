using System.Buffers;
using System.Net.Security;
using System.Security.Authentication;
using KvStore.Protocol.Links;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Links;

internal sealed class ClientHelloTests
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

    [Test]
    public void A_message_may_be_split_into_two_records_at_any_byte()
    {
        var message = HelloOf(SslProtocols.None)[5..];
        for (var at = 1; at < message.Length; at++)
        {
            var split = new ReadOnlySequence<byte>([.. RecordOf(message[..at]), .. RecordOf(message[at..])]);
            ClientHello.Offers(split.Slice(0, split.Length - 1), SslApplicationProtocol.Http2).ShouldBeNull();
            ClientHello.Offers(split, SslApplicationProtocol.Http2).ShouldBe(true);
            ClientHello.OffersTls13(split).ShouldBe(true);
        }

        static byte[] RecordOf(byte[] part) => [22, 3, 1, (byte)(part.Length >> 8), (byte)part.Length, .. part];
    }

    private static byte[] HelloOf(SslProtocols versions)
    {
        var sent = new MemoryStream();
        using var tls = new SslStream(sent);
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = "kvd",
            EnabledSslProtocols = versions,
            ApplicationProtocols = [SslApplicationProtocol.Http2],
        };
        Should.Throw<IOException>(() => tls.AuthenticateAsClient(options));
        return sent.ToArray();
    }
}
