using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using KvStore.Core.Io;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Links;

/// <summary>How a TLS connection fails, and how it ends.</summary>
internal sealed class TlsEndTests
{
    private static readonly TimeSpan s_deadline = TimeSpan.FromSeconds(20);

    [TestCase(true, 0UL, TlsCipherSuite.TLS_AES_256_GCM_SHA384)]
    [TestCase(true, 0UL, TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384)]
    [TestCase(false, 0UL, TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA384)]
    [TestCase(false, 7UL, TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384)]
    public async Task A_caller_tells_another_key_from_a_cipher_suite_that_it_may_not_use(
        bool hasOtherKey, ulong incarnation, TlsCipherSuite suite)
    {
        using TlsKey key = TlsKey.Draw(), other = TlsKey.Draw();
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var dialling = Dialler.DialAsync(
            $"{listener.LocalEndpoint}", new Hello { Incarnation = incarnation }, s_deadline, default,
            credentials: new Credentials(key.Pin, default));
        using var accepted = await listener.AcceptTcpClientAsync();
        await using var server = new SslStream(accepted.GetStream());
        var options = (hasOtherKey ? other : key).ForAnswers();
        options.EnabledSslProtocols = SslProtocols.None;
        options.CipherSuitesPolicy = new CipherSuitesPolicy([suite]);
        await server.AuthenticateAsServerAsync(options).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var failure = await Should.ThrowAsync<KvException>(dialling);
        failure.HasOtherKey.ShouldBe(hasOtherKey);
        failure.Message.ShouldContain(hasOtherKey ? "does not have the key of this cluster" : "the TLS handshake failed: ");
        failure.Advice.ShouldContain(hasOtherKey ? "ask the operator" : "OpenSSL configuration");
    }

    [Test]
    public async Task Closing_sends_close_notify([Values] bool isOnLoop)
    {
        using var key = TlsKey.Draw();
        using var loops = new EventLoops(1, e => throw e);
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var client = new TcpClient();
        await client.ConnectAsync((IPEndPoint)listener.LocalEndpoint);
        var socket = await listener.AcceptSocketAsync();
        var answering = TlsLink.AnswerAsync(isOnLoop ? loops.Serve(socket) : new SocketLink(socket), [key], default);
        var wire = new EndWatch(client.Client);
        await using var tls = new SslStream(wire);
        await tls.AuthenticateAsClientAsync(TlsKey.ForCalls(new Credentials(key.Pin, default)));
        var connection = new FrameConnection(await answering, (IPEndPoint)listener.LocalEndpoint);
        connection.TrySend(FrameType.Ping, 0, default);
        await tls.ReadExactlyAsync(new byte[1]);
        await connection.CloseAfterSendingAsync();
        await tls.CopyToAsync(Stream.Null).WaitAsync(s_deadline);
        wire.HasSeenEnd.ShouldBeFalse("TLS itself has said that nothing more comes");
    }

    private sealed class EndWatch(Socket socket) : NetworkStream(socket)
    {
        public bool HasSeenEnd { get; private set; }

        public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            var bytes = await base.ReadAsync(buffer, cancellationToken);
            HasSeenEnd |= bytes == 0 && !buffer.IsEmpty;
            return bytes;
        }
    }
}
