using System.Buffers.Binary;
using System.Text;
using Google.Protobuf;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Processes;
using KvStore.Tests.Processes.Etcd;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.RawHttp2;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class EtcdRefusalTests
{
    [TestCase(5, true)]
    [TestCase(6, false)]
    public async Task The_listener_repeats_a_refused_put_only_during_an_upgrade(byte level, bool isRepeated)
    {
        using var listener = new StubEtcdListener(level);
        using var etcd = await listener.LogInAsync("shop");
        var put = EtcdClient.SucceedsAsync(etcd.SendAsync(EtcdClient.Put("k")));

        listener.NextWrite().Reply(ErrorReply.Refusal(KvError.Overloaded, "queued", isWrite: true));
        if (isRepeated) listener.NextWrite().Reply(FrameType.EtcdWriteReply, [0]);

        (await put, listener.Writes.Count).ShouldBe((isRepeated, 0));
    }

    [Test]
    public async Task Only_the_writes_of_an_overloaded_flow_are_refused_in_front_of_Kestrel()
    {
        using var listener = new StubEtcdListener(level: 6);
        using var shop = await listener.LogInAsync("shop");
        using var blog = await listener.LogInAsync("blog");
        using var client = new Client(listener.Port);
        var heavy = HeadersOf("KV/Put", shop.Token!);
        await OverloadAsync(listener, client, heavy);

        // This field enters HPACK's dynamic table, so Kestrel has to see it.
        for (var i = 0; i < 5; i++) client.Call([.. heavy, 0x40, 1, (byte)'x', 1, (byte)'y']).ShouldBe("Kestrel");
        client.SettingsSince.ShouldHaveSingleItem().ShouldBe([0, 1, 0, 0, 0, 0]);
        client.Raw.Send(Settings, 1, 0, []);
        client.Call([0x20, .. heavy]).ShouldBe("Kestrel");
        Eventually.Holds(() => client.Call(WithTimeout(heavy, 4_000)), refuser => refuser == "early");

        // Together, these calls exceed the connection's window.
        listener.Host.Notes.Clear();
        for (var i = 0; i < 3_000; i++) client.Call(WithTimeout(heavy, 4_000 + i)).ShouldBe("early");
        listener.Host.Notes.ShouldBe(Enumerable.Repeat(OverloadCause.ConcurrentWrites.Name, 3_000));

        // A client may reset a stream before it has read the refusal.
        client.Raw.Send(Reset, 0, client.LastStream, [0, 0, 0, 8]);
        client.Raw.Send(WindowUpdate, 0, client.LastStream, [0, 0, 0, 1]);
        ShouldBeAdmitted(HeadersOf("KV/Put", blog.Token!));
        ShouldBeAdmitted(HeadersOf("KV/DeleteRange", shop.Token!));
        client.Raw.Send(Reset, 0, client.LastStream - 4, [0, 0, 0, 8]);
        client.Call(heavy).ShouldBe("early");

        while (listener.Writes.TryDequeue(out var write)) write.Reply(FrameType.EtcdWriteReply, [0]);
        for (var open = 0; open < 1_000;) open += client.Raw.Read().Type == Headers ? 1 : 0;
        ShouldBeAdmitted(heavy);

        void ShouldBeAdmitted(byte[] headers)
        {
            // A put without a value has the encoding of a deletion.
            var before = listener.Writes.Count;
            client.Send(headers, EtcdClient.Put("k", ""));
            Eventually.Holds(() => listener.Writes.Count, count => count == before + 1);
        }
    }

    [Test]
    [Slow]
    public async Task A_flood_waits_in_its_connection_instead_of_exhausting_the_memory()
    {
        // The memory has room for about 6,000 calls. These are so small that they fit into the flow-control window.
        const int Puts = 8_000;
        const byte Ping = 6;
        using var listener = new StubEtcdListener(level: 6);
        using var shop = await listener.LogInAsync("shop");
        using var client = new Client(listener.Port);
        var headers = HeadersOf("KV/Put", shop.Token!);

        for (var i = 0; i < Puts; i++) client.Send(headers, EtcdClient.Put("k", ""));
        client.Raw.Send(Ping, 0, 0, new byte[8]);

        // The ping waits behind the calls, until the overload refuses them.
        while (client.Raw.Read().Type is not Ping and var type) type.ShouldNotBe(GoAway);
        listener.Host.Notes.ShouldContain(OverloadCause.ConnectionBacklog.Name);
        listener.Host.Notes.ShouldNotContain(OverloadCause.Memory.Name);
    }

    private static byte[] WithTimeout(byte[] headers, int ms) =>
        [.. headers, 0, 12, .. "grpc-timeout"u8, 5, .. Encoding.ASCII.GetBytes($"{ms}m")];

    /// <summary>Fills the listener's window, and lets the further writes wait for six seconds.</summary>
    private static async Task OverloadAsync(StubEtcdListener listener, Client client, byte[] headers)
    {
        const int Puts = 1_030;
        var isWaiting = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        listener.Host.MeasureBaseWrite = () =>
        {
            isWaiting.TrySetResult();
            return 0;
        };
        for (var i = 0; i < Puts; i++) client.Send(headers);
        await isWaiting.Task;
        listener.Skip(6_000_000_000);
        Eventually.Holds(() => listener.Writes.Count + listener.Host.Notes.Count, count => count == Puts);
    }

    /// <summary>Sends one call at a time, and keeps to the connection's flow-control window.</summary>
    private sealed class Client(int port) : IDisposable
    {
        private int _window = 65_535;

        public RawHttp2 Raw { get; } = new(port);

        public int LastStream { get; private set; } = -1;

        /// <summary>The settings that the listener has sent after its first ones.</summary>
        public List<byte[]> SettingsSince { get; } = [];

        public void Send(byte[] headers, IMessage? request = null)
        {
            var message = (request ?? EtcdClient.Put("k", new string('v', 200))).ToByteArray();
            byte[] data = [0, 0, 0, 0, (byte)message.Length, .. message];
            while (_window < data.Length) Read();
            _window -= data.Length;
            Raw.Send(Headers, EndHeaders, LastStream += 2, headers);
            Raw.Send(Data, EndStream, LastStream, data);
        }

        /// <summary>Returns who has refused the call. Kestrel takes the status from HPACK's static table.</summary>
        public string Call(byte[] headers)
        {
            Send(headers);
            while (true)
            {
                if (Read() is not (Headers, var stream, var fields) || stream != LastStream) continue;
                return fields[0] == 0x88 ? "Kestrel" : "early";
            }
        }

        public void Dispose() => Raw.Dispose();

        private (byte Type, int Stream, byte[] Body) Read()
        {
            var frame = Raw.Read();
            frame.Type.ShouldNotBe(GoAway);
            if (frame is (WindowUpdate, 0, _)) _window += BinaryPrimitives.ReadInt32BigEndian(frame.Body);
            if (frame is (Settings, _, [_, ..])) SettingsSince.Add(frame.Body);
            _window.ShouldBeLessThanOrEqualTo(256 << 10);
            return frame;
        }
    }
}
