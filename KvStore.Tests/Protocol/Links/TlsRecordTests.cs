using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using KvStore.Core.Io;
using KvStore.Protocol.Links;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Links;

/// <summary>The test carries the records of an established connection, and so decides how they are cut.</summary>
internal sealed class TlsRecordTests
{
    private static readonly TimeSpan s_deadline = TimeSpan.FromSeconds(20);

    private TlsKey _key = null!;
    private MemoryLink _callerWire = null!;
    private MemoryLink _calledWire = null!;
    private TlsLink _caller = null!;
    private TlsLink _called = null!;

    [SetUp]
    public async Task ConnectAsync()
    {
        _key = TlsKey.Draw();
        (_callerWire, _calledWire) = (new MemoryLink(), new MemoryLink());
        (_callerWire.Other, _calledWire.Other) = (_calledWire, _callerWire);
        var answering = TlsLink.AnswerAsync(_calledWire, [_key], default);
        _caller = await TlsLink.CallAsync(_callerWire, new Credentials(_key.Pin, default), default).WaitAsync(s_deadline);
        _called = await answering.WaitAsync(s_deadline);
        _callerWire.Other = null;
    }

    [TearDown]
    public void Disconnect()
    {
        _caller.Dispose();
        _called.Dispose();
        _callerWire.Dispose();
        _calledWire.Dispose();
        _key.Dispose();
    }

    /// <summary>A context would take the continuation of SslStream to another thread, if that were a task.</summary>
    [Test]
    public async Task Records_may_be_cut_at_every_byte([Values] bool hasContext)
    {
        var whole = await RecordsOfAsync([1, 2, 3], [4, 5]);
        _calledWire.Receive(whole);
        TakeDecrypted().ShouldBe([1, 2, 3, 4, 5]);
        for (var cut = 1; cut < whole.Length; cut++)
        {
            var records = await RecordsOfAsync([1, 2, 3], [4, 5]);
            var context = SynchronizationContext.Current;
            SynchronizationContext.SetSynchronizationContext(hasContext ? new OtherContext() : null);
            _calledWire.Receive(records.AsSpan(0, cut));
            var first = TakeDecrypted();
            _calledWire.Receive(records.AsSpan(cut));
            var second = TakeDecrypted();
            SynchronizationContext.SetSynchronizationContext(context);
            first.Length.ShouldBeOneOf(0, 3);
            first.Concat(second).ShouldBe([1, 2, 3, 4, 5], $"cut at {cut}");
        }
    }

    [Test]
    public async Task Records_that_arrive_together_are_all_decrypted([Values(1, 4095, 4096, 4097, 16_384, 32_768, 100_000)] int bytes)
    {
        var data = new byte[bytes];
        new Random(bytes).NextBytes(data);
        _calledWire.Receive(await RecordsOfAsync(data, data, data));
        TakeDecrypted().ShouldBe([.. data, .. data, .. data]);
    }

    [Test]
    public async Task A_changed_record_ends_the_input()
    {
        var records = await RecordsOfAsync([1, 2, 3]);
        records[6] ^= 1;
        _calledWire.Receive(records);
        Should.Throw<IOException>(TakeDecrypted);
        _calledWire.Receive(await RecordsOfAsync([4]));
        Should.Throw<IOException>(TakeDecrypted);
    }

    [Test]
    public async Task A_read_that_waits_within_a_record_can_be_cancelled_and_loses_nothing()
    {
        var records = await RecordsOfAsync([1, 2, 3]);
        _calledWire.Receive(records.AsSpan(0, 9));
        var reading = _called.Input.ReadAsync().AsTask();
        reading.IsCompleted.ShouldBeFalse();
        _called.Input.CancelPendingRead();
        var read = await reading.WaitAsync(s_deadline);
        (read.IsCanceled, read.IsCompleted).ShouldBe((true, false));
        _called.Input.AdvanceTo(read.Buffer.End);
        _calledWire.Receive(records.AsSpan(9));
        TakeDecrypted().ShouldBe([1, 2, 3]);
    }

    [Test]
    public async Task A_client_that_has_stopped_sending_still_gets_its_reply()
    {
        _calledWire.Receive(await RecordsOfAsync([1]));
        _calledWire.EndInput();
        var request = await _called.Input.ReadAsync();
        (request.Buffer.Length, request.IsCompleted).ShouldBe((1, true));
        (await _called.SendAsync(new byte[] { 2 })).ShouldBeTrue();
        (await _caller.Input.ReadAsync().AsTask().WaitAsync(s_deadline)).Buffer.ToArray().ShouldBe([2]);
    }

    /// <summary>SslStream cannot ask for a key update, so OpenSSL's own client does: a line with "K" is that command.</summary>
    [Test]
    public async Task Both_directions_survive_a_key_update()
    {
        if (!SystemTool.Exists("openssl")) Assert.Ignore("openssl is not installed");
        using var loops = new EventLoops(1, e => throw e);
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var client = new BackgroundProcess("openssl", "s_client", "-brief", "-connect", $"{listener.LocalEndpoint}");
        using var link = await TlsLink.AnswerAsync(loops.Serve(await listener.AcceptSocketAsync().WaitAsync(s_deadline)), [_key], default);
        client.Type("K\n");
        await Eventually.HoldsAsync(() => client.Error.Contains("KEYUPDATE\n"));
        client.Type("ask\n");
        (await link.Input.ReadAtLeastAsync(4).AsTask().WaitAsync(s_deadline)).Buffer.ToArray().ShouldBe("ask\n"u8.ToArray());
        (await link.SendAsync("answer\n"u8.ToArray())).ShouldBeTrue();
        await Eventually.HoldsAsync(() => client.Out == "answer\n");
    }

    /// <summary>Returns the records of the messages, each sent by itself.</summary>
    private async Task<byte[]> RecordsOfAsync(params byte[][] messages)
    {
        _callerWire.Kept.Clear();
        foreach (var message in messages) (await _caller.SendAsync(message)).ShouldBeTrue();
        return [.. _callerWire.Kept];
    }

    private byte[] TakeDecrypted()
    {
        if (!_called.Input.TryRead(out var read)) return [];
        var bytes = read.Buffer.ToArray();
        _called.Input.AdvanceTo(read.Buffer.End);
        return bytes;
    }

    private sealed class OtherContext : SynchronizationContext;

    private sealed class MemoryLink : ILink
    {
        private readonly Pipe _input = new(new PipeOptions(pauseWriterThreshold: 0, useSynchronizationContext: false));

        /// <summary>Receives what is sent. If it is null, that goes to <see cref="Kept"/>.</summary>
        public MemoryLink? Other { get; set; }

        public List<byte> Kept { get; } = [];

        public PipeReader Input => _input.Reader;

        public long BytesSent => 0;

        public bool TakesTurns => false;

        public void Receive(ReadOnlySpan<byte> bytes)
        {
            _input.Writer.Write(bytes);
            _input.Writer.FlushAsync().AsTask().IsCompleted.ShouldBeTrue();
        }

        public void EndInput() => _input.Writer.Complete();

        public ValueTask<bool> SendAsync(ReadOnlyMemory<byte> bytes)
        {
            if (Other is null) Kept.AddRange(bytes.Span);
            else Other.Receive(bytes.Span);
            return new ValueTask<bool>(true);
        }

        public void EndSending()
        {
            // What was sent has arrived.
        }

        public void Dispose() => EndInput();
    }
}
