using System.Buffers.Binary;
using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Processes.Etcd;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.RawHttp2;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class EtcdRefusalTests
{
    [Test]
    public async Task The_listener_does_not_repeat_a_refused_put()
    {
        using var listener = new StubEtcdListener(level: 6);
        using var etcd = await listener.LogInAsync("shop");
        var put = EtcdClient.SucceedsAsync(etcd.SendAsync(EtcdClient.Put("k")));

        listener.NextWrite().Reply(ErrorReply.Refusal(KvError.Overloaded, "queued", isWrite: true));

        (await put, listener.Writes.Count).ShouldBe((false, 0));
    }

    [Test]
    public async Task A_burst_waits_in_the_client_and_is_served_whole()
    {
        // The connection's memory has room for about 6,000 calls.
        const int Puts = 8_000;
        using var listener = new StubEtcdListener(level: 6);
        using var shop = await listener.LogInAsync("shop");
        var puts = Task.WhenAll(Enumerable.Range(0, Puts).Select(_ => shop.SendAsync(EtcdClient.Put("k"))));

        for (var i = 0; i < Puts; i++) listener.NextWrite().Reply(FrameType.EtcdWriteReply, [0]);

        await puts;
        listener.Host.Notes.ShouldBeEmpty();
    }

    [Test]
    public async Task Large_requests_wait_in_the_client_although_its_limit_of_streams_is_high()
    {
        const int Streams = 150, Bytes = 1_000_000;
        using var listener = new StubEtcdListener(level: 6);
        using var shop = await listener.LogInAsync("shop");
        using var client = new Client(listener.Port);
        byte[] head = [0, 0, .. BitConverter.GetBytes(Bytes).Take(3).Reverse()];
        for (var stream = 1; stream < 2 * Streams; stream += 2)
        {
            client.Raw.Send(Headers, EndHeaders, stream, HeadersOf("KV/Put", shop.Token!));
            client.Raw.Send(Data, 0, stream, head);
        }

        const int Fitting = (32 << 20) / Bytes;
        while (client.Opened.Count < Fitting) client.Read();
        client.Ping();
        client.Opened.Count.ShouldBe(Fitting);

        client.Raw.Send(Reset, 0, client.Opened[0], [0, 0, 0, 8]);
        while (client.Opened.Count == Fitting) client.Read();
        client.Ping();
        client.Opened.Distinct().Count().ShouldBe(Fitting + 1);
    }

    [TestCase(61_000)]
    [TestCase(65_530)]
    [TestCase(131_072)]
    [TestCase(1_400_000)]
    public async Task A_request_above_the_first_window_is_served_or_refused_at_once(int bytes)
    {
        using var listener = new StubEtcdListener(level: 6);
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
    public void The_first_settings_leave_room_for_the_watches_of_grpc_core()
    {
        using var listener = new StubEtcdListener(level: 6);
        using var client = new Client(listener.Port, 0xfe, 0x03, 0, 0, 0, 1);
        client.MaxStreams.ShouldBe(1_024);
    }

    [Test]
    public async Task Pings_and_renewals_pass_the_writes_that_wait()
    {
        using var listener = new StubEtcdListener(level: 6);
        using var shop = await listener.LogInAsync("shop");
        using var client = new Client(listener.Port);
        for (var i = 0; i < 3_000; i++) client.Send(HeadersOf("KV/Put", shop.Token!));
        Eventually.Holds(() => listener.Writes.Count, count => count > 1_000);
        client.Ping();
        var admitted = listener.Writes.Count;

        client.Send(HeadersOf("Lease/LeaseKeepAlive", shop.Token!), new LeaseId { ID = 1 });

        Eventually.Holds(() => listener.Writes.Count, count => count > admitted);
        listener.Host.Notes.ShouldBeEmpty();
    }

    [Test]
    public async Task The_first_settings_have_the_limit_and_open_streams_raise_it()
    {
        using var listener = new StubEtcdListener(level: 6);
        using var shop = await listener.LogInAsync("shop");
        using var client = new Client(listener.Port);
        client.MaxStreams.ShouldBe(48);

        for (var stream = 1; stream <= 300; stream++)
        {
            while (client.MaxStreams < stream) client.Read();
            client.Raw.Send(Headers, EndHeaders, (2 * stream) - 1, HeadersOf("Lease/LeaseKeepAlive", shop.Token!));
        }

        while (client.MaxStreams <= 300) client.Read();
        client.Ping();
        client.MaxStreams.ShouldBeLessThanOrEqualTo(348);
    }

    [Test]
    public async Task A_write_that_is_cancelled_while_it_waits_does_not_begin()
    {
        using var listener = new StubEtcdListener(level: 6);
        using var shop = await listener.LogInAsync("shop");
        using var client = new Client(listener.Port);
        var headers = HeadersOf("KV/Put", shop.Token!);
        for (var i = 0; i < 1_100; i++) client.Send(headers);
        Eventually.Holds(() => listener.Admission.Writes, count => count > 1_000);
        var first = client.LastStream + 2;
        for (var i = 0; i < 100; i++) client.Send(headers);
        for (var stream = first; stream <= client.LastStream; stream += 2)
            client.Raw.Send(Reset, 0, stream, [0, 0, 0, 8]);
        client.Ping();

        for (var i = 0; i < 1_100; i++) listener.NextWrite().Reply(FrameType.EtcdWriteReply, [0]);

        Eventually.Holds(() => listener.Admission.Writes, count => count == 0);
        listener.Writes.ShouldBeEmpty();
    }

    /// <summary>Keeps to the connection's flow-control window, but not to its limit of streams.</summary>
    private sealed class Client : IDisposable
    {
        private const byte PingFrame = 6;

        private int _window = 65_535;

        public Client(int port, params byte[] moreSettings)
        {
            Raw = new RawHttp2(port, moreSettings);
            TakeSettings(Raw.FirstSettings);
        }

        public RawHttp2 Raw { get; }

        public int LastStream { get; private set; } = -1;

        public int MaxStreams { get; private set; }

        /// <summary>The streams whose window the listener has widened.</summary>
        public List<int> Opened { get; } = [];

        public void Send(byte[] headers, IMessage? request = null)
        {
            var message = (request ?? EtcdClient.Put("k", new string('v', 200))).ToByteArray();
            byte[] data = [0, 0, 0, 0, (byte)message.Length, .. message];
            while (_window < data.Length) Read();
            _window -= data.Length;
            Raw.Send(Headers, EndHeaders, LastStream += 2, headers);
            Raw.Send(Data, EndStream, LastStream, data);
        }

        /// <summary>Returns when the listener has read all earlier frames.</summary>
        public void Ping()
        {
            Raw.Send(PingFrame, 0, 0, new byte[8]);
            while (Read() != PingFrame) continue;
        }

        public byte Read()
        {
            var (type, stream, body) = Raw.Read();
            type.ShouldNotBe(GoAway);
            if ((type, stream) == (WindowUpdate, 0)) _window += BinaryPrimitives.ReadInt32BigEndian(body);
            else if (type == WindowUpdate) Opened.Add(stream);
            if (type == Settings) TakeSettings(body);
            return type;
        }

        public void Dispose() => Raw.Dispose();

        private void TakeSettings(byte[] body)
        {
            foreach (var setting in body.Chunk(6).Where(setting => setting[1] == 3))
                MaxStreams = BinaryPrimitives.ReadInt32BigEndian(setting.AsSpan(2));
            if (body.Length > 0) Raw.Send(Settings, 1, 0, []);
        }
    }
}
