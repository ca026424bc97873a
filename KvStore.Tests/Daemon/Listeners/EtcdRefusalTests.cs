using System.Buffers.Binary;
using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Etcd;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Processes.Etcd;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.RawHttp2;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class EtcdRefusalTests
{
    /// <summary>The small puts that an idle listener begins at once.</summary>
    private const int AdmittedPuts = 128;

    [Test]
    public async Task The_listener_does_not_repeat_a_refused_put()
    {
        using var listener = new StubEtcdListener();
        using var etcd = await listener.LogInAsync("shop");
        var put = EtcdClient.SucceedsAsync(etcd.SendAsync(EtcdClient.Put("k")));

        listener.NextWrite().Reply(ErrorReply.Refusal(KvError.Overloaded, "queued", isWrite: true));

        (await put, listener.Writes.Count).ShouldBe((false, 0));
    }

    /// <summary>grpc-js ends its connection if over 5,000 calls wait for a limit of streams.</summary>
    [Test]
    public async Task A_burst_waits_in_the_node_and_is_served_whole()
    {
        const int Puts = 10_000;
        using var listener = new StubEtcdListener();
        using var shop = await listener.LogInAsync("shop");
        using var client = new Client(listener.Port);
        client.MaxStreams.ShouldBeGreaterThan(Puts);
        for (var i = 0; i < Puts; i++) client.Send(HeadersOf("KV/Put", shop.Token!));
        client.Ping();

        // The time of a write at the primary begins with its admission.
        listener.Skip(8_000_000_000);
        for (var i = 1; i < Puts; i++) listener.NextWrite().Reply(FrameType.EtcdWriteReply, [0]);

        listener.NextWrite().DeadlineNs.ShouldBeGreaterThan(listener.BootTimeNs);
        listener.Host.Notes.ShouldBeEmpty();
    }

    [Test]
    public async Task A_burst_beyond_the_memory_leaves_room_for_other_calls()
    {
        using var listener = new StubEtcdListener();
        using var shop = await listener.LogInAsync("shop");
        using var client = new Client(listener.Port);
        for (var i = 0; i < 17_000; i++) client.Send(HeadersOf("KV/Put", shop.Token!));
        client.Ping();
        Eventually.Holds(() => listener.Host.Notes.Count, count => count > 1_000);
        listener.Host.Notes.ShouldAllBe(note => note == OverloadCause.Memory.Name);

        for (var i = 0; i < 50; i++)
        {
            client.Send(HeadersOf("KV/DeleteRange", shop.Token!), EtcdClient.Delete("k"));
            client.Send(HeadersOf("Lease/LeaseKeepAlive", shop.Token!), new LeaseId { ID = 1 });
        }

        Eventually.Holds(() => listener.Writes.Count, count => count == AdmittedPuts + 100);
    }

    [Test]
    public async Task Large_requests_beyond_the_memory_are_refused_by_their_first_bytes()
    {
        using var listener = new StubEtcdListener();
        using var shop = await listener.LogInAsync("shop");
        using var client = new Client(listener.Port);

        client.Begin(HeadersOf("KV/Put", shop.Token!), calls: 300, mebibytes: 1).ShouldBeTrue();

        Eventually.Holds(() => listener.Host.Notes.Count, count => count is > 44 and < 100);
        listener.Host.Notes.ShouldAllBe(note => note == OverloadCause.Memory.Name);
    }

    [Test]
    public async Task The_first_call_of_a_connection_may_be_large()
    {
        using var listener = new StubEtcdListener();
        using var shop = await listener.LogInAsync("shop");
        for (var i = 0; i < 300; i++)
        {
            using var etcd = new EtcdClient($"http://127.0.0.1:{listener.Port}") { Token = shop.Token };
            var put = etcd.SendAsync(EtcdClient.Put("k", new string('v', 75_000)));
            listener.NextWrite().Reply(FrameType.EtcdWriteReply, [0]);
            (await EtcdClient.SucceedsAsync(put)).ShouldBeTrue();
        }
    }

    [Test]
    public async Task Too_many_failed_calls_with_unfinished_requests_close_only_a_connection_that_has_many()
    {
        const byte TooLarge = 3;
        using var listener = new StubEtcdListener();
        using var shop = await listener.LogInAsync("shop");
        using Client first = new(listener.Port), second = new(listener.Port), light = new(listener.Port);
        var headers = HeadersOf("KV/Put", shop.Token!);

        first.Begin(headers, EtcdConnection.MaxStreams - 64, TooLarge).ShouldBeTrue();
        light.Begin(headers, 64, TooLarge).ShouldBeTrue();
        second.Begin(headers, 1_000, TooLarge);

        Eventually.Holds(() => first.IsOpen() && second.IsOpen(), areOpen => !areOpen);
        light.IsOpen().ShouldBeTrue();
    }

    [TestCase(61_000)]
    [TestCase(65_530)]
    [TestCase(131_072)]
    [TestCase(1_400_000)]
    public async Task A_large_request_is_served_or_refused_at_once(int bytes)
    {
        using var listener = new StubEtcdListener();
        using var shop = await listener.LogInAsync("shop");
        var request = EtcdClient.Put("k", new string('v', bytes));
        var put = shop.SendAsync(request);
        listener.NextWrite().Reply(FrameType.EtcdWriteReply, [0]);
        await put;

        shop.Token = "invalid";
        var refusal = EtcdClient.RefusalOf(shop.SendAsync(request));
        (await refusal.WaitAsync(TimeSpan.FromMilliseconds(Limits.StalledConnectionMs / 2))).ShouldContain("token");
    }

    [Test]
    public async Task Pings_and_renewals_pass_the_writes_that_wait()
    {
        using var listener = new StubEtcdListener();
        using var shop = await listener.LogInAsync("shop");
        using var client = new Client(listener.Port);
        for (var i = 0; i < 3_000; i++) client.Send(HeadersOf("KV/Put", shop.Token!));
        Eventually.Holds(() => listener.Writes.Count, count => count == AdmittedPuts);
        client.Ping();

        client.Send(HeadersOf("Lease/LeaseKeepAlive", shop.Token!), new LeaseId { ID = 1 });

        Eventually.Holds(() => listener.Writes.Count, count => count > AdmittedPuts);
        listener.Host.Notes.ShouldBeEmpty();
    }

    [Test]
    public async Task A_write_that_is_cancelled_while_it_waits_does_not_begin()
    {
        using var listener = new StubEtcdListener();
        using var shop = await listener.LogInAsync("shop");
        using var client = new Client(listener.Port);
        var headers = HeadersOf("KV/Put", shop.Token!);
        for (var i = 0; i < 1_100; i++) client.Send(headers);
        Eventually.Holds(() => listener.Admission.Writes, count => count == AdmittedPuts);
        var first = client.LastStream + 2;
        for (var i = 0; i < 100; i++) client.Send(headers);
        for (var stream = first; stream <= client.LastStream; stream += 2)
            client.Raw.Send(Reset, 0, stream, [0, 0, 0, 8]);
        client.Ping();

        for (var i = 0; i < 1_100; i++) listener.NextWrite().Reply(FrameType.EtcdWriteReply, [0]);

        Eventually.Holds(() => listener.Admission.Writes, count => count == 0);
        listener.Writes.ShouldBeEmpty();
    }

    /// <summary>Keeps to the connection's flow-control window.</summary>
    private sealed class Client : IDisposable
    {
        private const byte PingFrame = 6;

        private int _window = 65_535;

        public Client(int port)
        {
            Raw = new RawHttp2(port);
            TakeSettings(Raw.FirstSettings);
        }

        public RawHttp2 Raw { get; }

        public int LastStream { get; private set; } = -1;

        public int MaxStreams { get; private set; }

        public void Send(byte[] headers, IMessage? request = null)
        {
            var message = (request ?? EtcdClient.Put("k", new string('v', 200))).ToByteArray();
            Send(headers, [0, 0, 0, 0, (byte)message.Length, .. message], EndStream);
        }

        /// <summary>Sends only the heads of the messages. Returns whether the connection is still open.</summary>
        public bool Begin(byte[] headers, int calls, byte mebibytes) => Survives(() =>
        {
            for (var i = 0; i < calls; i++) Send(headers, [0, 0, (byte)(mebibytes << 4), 0, 0], flags: 0);
            Ping();
        });

        public bool IsOpen() => Survives(Ping);

        /// <summary>Returns when the listener has read all earlier frames.</summary>
        public void Ping()
        {
            Raw.Send(PingFrame, 0, 0, new byte[8]);
            while (Read() != PingFrame) continue;
        }

        public void Dispose() => Raw.Dispose();

        private static bool Survives(Action use)
        {
            try
            {
                use();
                return true;
            }
            catch (Exception closed) when (closed is IOException or InvalidOperationException)
            {
                return false;
            }
        }

        private byte Read()
        {
            var (type, stream, body) = Raw.Read();
            type.ShouldNotBe(GoAway);
            if ((type, stream) == (WindowUpdate, 0)) _window += BinaryPrimitives.ReadInt32BigEndian(body);
            if (type == Settings) TakeSettings(body);
            return type;
        }

        private void Send(byte[] headers, byte[] data, byte flags)
        {
            while (_window < data.Length) Read();
            _window -= data.Length;
            Raw.Send(Headers, EndHeaders, LastStream += 2, headers);
            Raw.Send(Data, flags, LastStream, data);
        }

        private void TakeSettings(byte[] body)
        {
            foreach (var setting in body.Chunk(6).Where(setting => setting[1] == 3))
                MaxStreams = BinaryPrimitives.ReadInt32BigEndian(setting.AsSpan(2));
            if (body.Length > 0) Raw.Send(Settings, 1, 0, []);
        }
    }
}
