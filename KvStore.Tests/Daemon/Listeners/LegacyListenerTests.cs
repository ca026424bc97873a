using System.Buffers;
using System.Net;
using System.Net.Sockets;
using KvStore.Core.Io;
using KvStore.Core.Node.Requests;
using KvStore.Daemon.Listeners;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Processes;
using KvStore.Tests.Protocol;
using KvStore.Tests.Protocol.Messages;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

/// <summary>A client of commit f1293fbd on the real data port, with a stub in place of the node.</summary>
internal sealed class LegacyListenerTests
{
    private static readonly byte[] s_hello = LegacyFrames.Recorded["hello"];

    private DirectoryInfo _directory = null!;
    private IPEndPoint _address = null!;
    private StubHost _host = null!;
    private EventLoops _loops = null!;
    private ConnectionLimits _limits = null!;
    private Listener _listener = null!;

    [SetUp]
    public void Listen()
    {
        (_directory, _host) = (Directory.CreateTempSubdirectory("kvd-test-"), new StubHost());
        _address = new IPEndPoint(IPAddress.Loopback, KvdBinary.FreePort());
        _loops = new EventLoops(1, e => throw e);
        _limits = new ConnectionLimits(_host, maxConnections: 1, new SystemClock(), NullLogger.Instance);
        var socket = Path.Combine(_directory.FullName, "kvd.sock");
        _listener = new Listener(_address, socket, _host, _limits, new SystemClock(), new ThreadPoolScheduler(e => throw e), _loops, NullLogger.Instance);
    }

    [TearDown]
    public void Stop()
    {
        _limits.Dispose();
        _listener.Dispose();
        _loops.Dispose();
        _directory.Delete(recursive: true);
    }

    [Test]
    public void The_protocol_is_known_when_the_Hello_is_complete()
    {
        for (var length = 0; length < s_hello.Length; length++) ProtocolDetection.Of(new ReadOnlySequence<byte>(s_hello, 0, length)).ShouldBeNull();
        ProtocolDetection.Of(new ReadOnlySequence<byte>([.. s_hello, 1, 2])).ShouldBe(PortProtocol.Legacy);
        ProtocolDetection.Of(new ReadOnlySequence<byte>(DocumentedExamples.All["hello"])).ShouldBe(PortProtocol.Native);
        ProtocolDetection.Of(new ReadOnlySequence<byte>([0x16, 0x03, 0x01])).ShouldBe(PortProtocol.Tls);
        ProtocolDetection.Of(new ReadOnlySequence<byte>("GET "u8.ToArray())).ShouldBe(PortProtocol.Native);
    }

    [Test]
    public void The_recorded_requests_get_the_recorded_replies()
    {
        using var client = Admitted();
        client.Write(LegacyFrames.Recorded["ping"]);
        Receive(client).ShouldBe(LegacyFrames.Recorded["pong"]);
        foreach (var (request, reply) in ((string, string)[])[("write", "write-reply"), ("write", "error"), ("get", "get-reply"), ("scan", "scan-reply")])
        {
            client.Write(LegacyFrames.Recorded[request]);
            var (body, context) = NextRequest();
            body.ShouldBe(Todays(request).Body);
            context.Principal.ShouldBe(new Principal(Identity.Anonymous, "127.0.0.1"));
            context.Reply(Todays(reply).Type, Todays(reply).Body);
            Receive(client).ShouldBe(LegacyFrames.Recorded[reply]);
        }
    }

    [Test]
    public void A_large_write_arrives_whole([Values] bool compress)
    {
        using var client = Admitted();
        WriteOperation[] put = [new(WriteKind.Put, "k"u8.ToArray(), Enumerable.Range(0, 3 << 20).Select(i => (byte)i).ToArray())];
        client.Write(LegacyFrames.FrameOf(FrameType.Write, 1, LegacyFrames.Write(WriteMode.Fast, perPartition: false, put), compress));
        NextRequest().Body.AsSpan().SequenceEqual(RandomMessages.Bytes(output => WriteRequest.Encode(output, WriteMode.Fast, put))).ShouldBeTrue();
    }

    [Test]
    public void A_frame_for_which_there_is_no_memory_is_still_checked()
    {
        var bytes = LegacyFrames.Recorded["write"].ToArray();
        RequestIdOf(bytes).ShouldBe(1UL);
        bytes[^1]++;
        Should.Throw<WireException>(() => RequestIdOf(bytes)).Error.ShouldBe(WireError.BadChecksum);

        static ulong RequestIdOf(byte[] bytes)
        {
            using var frame = new PartialFrame(bytes.Length - sizeof(uint), isKept: false) { Checksum = FrameChecksum.Xxh3 };
            foreach (var part in bytes.Chunk(5)) frame.Add(new ReadOnlySequence<byte>(part));
            return frame.Read().RequestId;
        }
    }

    [Test]
    public void A_reply_beyond_the_memory_limit_is_refused()
    {
        using var client = Admitted();
        client.Write(LegacyFrames.Recorded["get"]);
        var context = NextRequest().Context;
        context.Sink.TryKeep(Limits.ConnectionBytes).ShouldBeTrue();
        context.Reply(FrameType.GetReply, output => GetReply.Encode(output, [new ReadResult { Found = true, Value = new byte[1 << 20] }]));
        ReceiveError(client).Code.ShouldBe(KvError.Overloaded);
    }

    [Test]
    public void Old_and_new_clients_share_the_connection_limit()
    {
        using var native = Connect(DocumentedExamples.All["hello"]);
        LegacyFrames.Open(Receive(native), FrameChecksum.Crc32C).Type.ShouldBe(FrameType.HelloAck);
        using var client = Connect(s_hello);
        ReceiveError(client).ShouldBe((KvError.Overloaded, "this node has 1 clients, its limit (network.max_connections)"));
    }

    [Test]
    public void A_secured_cluster_refuses_in_the_old_format()
    {
        _host.Secure();
        using var client = Connect(s_hello);
        var (code, message) = ReceiveError(client);
        code.ShouldBe(KvError.Unauthorized);
        message.ShouldStartWith("this cluster is secured, and this client is too old");
        client.ReadByte().ShouldBe(-1);
        _host.Notes.ShouldBe(["it has no token"]);
    }

    [Test]
    public void A_cluster_that_admits_callers_without_a_secret_applies_their_token()
    {
        _host.Secure(new AccessToken("anybody", AccessRole.Read) { Hash = AccessToken.HashOf([]) });
        using var client = Admitted();
        client.Write(LegacyFrames.Recorded["write"]);
        NextRequest().Context.Principal.ShouldNotBeNull().Token.ShouldNotBeNull().Name.ShouldBe("anybody");
    }

    [Test]
    public void A_request_without_a_translation_is_refused_and_a_wrong_checksum_ends_the_connection()
    {
        using var client = Admitted();
        client.Write(LegacyFrames.Recorded["init"]);
        ReceiveError(client).Message.ShouldContain("use the kvctl of the node's release");
        client.Write(DocumentedExamples.All["get"]);
        ReceiveError(client).ShouldBe((KvError.InvalidRequest, "a frame's checksum is wrong"));
        client.ReadByte().ShouldBe(-1);
        _host.Requests.ShouldBeEmpty();
    }

    [Test]
    public async Task A_reply_that_cannot_be_translated_and_a_Goodbye_become_errors()
    {
        using var client = Admitted();
        await client.WriteAsync(LegacyFrames.Recorded["write"]);
        NextRequest().Context.Reply(FrameType.WriteReply, [2, 1, 0]);
        ReceiveError(client).Code.ShouldBe(KvError.Internal);
        await _limits.DrainAsync();
        ReceiveError(client).Code.ShouldBe(KvError.ShuttingDown);
    }

    private static (FrameType Type, byte[] Body) Todays(string name) => LegacyFrames.Open(DocumentedExamples.All[name], FrameChecksum.Crc32C);

    /// <summary>The next frame that is not a keep-alive.</summary>
    private static byte[] Receive(NetworkStream client)
    {
        var frame = new byte[sizeof(uint)];
        client.ReadExactly(frame);
        Array.Resize(ref frame, sizeof(uint) + BitConverter.ToInt32(frame));
        client.ReadExactly(frame.AsSpan(sizeof(uint)));
        return frame[Frame.TypeAt] == (byte)FrameType.Ping ? Receive(client) : frame;
    }

    private static (KvError Code, string Message) ReceiveError(NetworkStream client)
    {
        const int messageAt = 8 + WireRevision.Size;
        var (type, body) = LegacyFrames.Open(Receive(client));
        type.ShouldBe(FrameType.Error);
        return ((KvError)BitConverter.ToUInt16(body), new WireReader(body.AsSpan(messageAt)).ReadString());
    }

    private NetworkStream Connect(byte[] hello)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { ReceiveTimeout = 20_000 };
        socket.Connect(_address);
        socket.Send(hello);
        return new NetworkStream(socket, ownsSocket: true);
    }

    private NetworkStream Admitted()
    {
        var client = Connect(s_hello);
        LegacyFrames.Open(Receive(client)).Type.ShouldBe(FrameType.HelloAck);
        return client;
    }

    private (byte[] Body, RequestContext Context) NextRequest()
    {
        Eventually.Holds(() => !_host.Requests.IsEmpty);
        _host.Requests.TryDequeue(out var request).ShouldBeTrue();
        return (request.Body, request.Context);
    }
}
