using System.Buffers;
using System.Net;
using System.Net.Sockets;
using KvStore.Core.Io;
using KvStore.Core.Io.Loops;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Io;

/// <summary>Tests both kinds of link against a plain socket.</summary>
[TestFixture(true)]
[TestFixture(false)]
internal sealed class LoopLinkTests(bool isLocal)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    private EventLoops _loops = null!;
    private Socket _other = null!;
    private LoopLink _link = null!;

    [SetUp]
    public async Task ConnectAsync()
    {
        _loops = new EventLoops(1, e => throw e);
        using var listener = isLocal ? new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified) : new Socket(AddressFamily.InterNetwork,
            SocketType.Stream, ProtocolType.Tcp);
        var path = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
        listener.Bind(isLocal ? new UnixDomainSocketEndPoint(path) : new IPEndPoint(IPAddress.Loopback, 0));
        listener.Listen();
        _other = new Socket(listener.AddressFamily, SocketType.Stream, listener.ProtocolType);
        await _other.ConnectAsync(listener.LocalEndPoint!);
        _link = _loops.Serve(await listener.AcceptAsync());
    }

    [TearDown]
    public void Disconnect()
    {
        _other.Dispose();
        _link.Dispose();
        _loops.Dispose();
    }

    [Test]
    public async Task Everything_arrives_in_order_whatever_the_sizes()
    {
        const int total = 8 << 20;
        var sending = Task.Run(() =>
        {
            var random = new Random(1);
            for (var sent = 0; sent < total;)
            {
                var part = new byte[Math.Min(total - sent, 1 << random.Next(18))];
                for (var i = 0; i < part.Length; i++) part[i] = (byte)((sent + i) % 251);
                for (var left = part.AsSpan(); left.Length > 0;) left = left[_other.Send(left)..];
                sent += part.Length;
            }

            _other.Shutdown(SocketShutdown.Send);
        });
        var received = 0L;
        while (true)
        {
            var read = await _link.Input.ReadAsync().AsTask().WaitAsync(Timeout);
            foreach (var part in read.Buffer)
                foreach (var value in part.Span)
                    if (value != received++ % 251) Assert.Fail($"byte {received - 1} is {value}");
            _link.Input.AdvanceTo(read.Buffer.End);
            if (read.IsCompleted) break;
        }

        await sending;
        received.ShouldBe(total);
    }

    [Test]
    public async Task Unsent_bytes_leave_when_the_socket_is_writable_again()
    {
        var bytes = new byte[32 << 20];
        new Random(2).NextBytes(bytes);
        var sending = _link.SendAsync(bytes).AsTask();
        var received = new byte[bytes.Length];
        for (var at = 0; at < received.Length;) at += await _other.ReceiveAsync(received.AsMemory(at)).AsTask().WaitAsync(Timeout);
        (await sending.WaitAsync(Timeout)).ShouldBeTrue();
        received.AsSpan().SequenceEqual(bytes).ShouldBeTrue();
        _link.BytesSent.ShouldBe(bytes.Length);
    }

    /// <summary>The other side takes little at a time, so the socket is full again and again, and each time another thread has to resume the send.</summary>
    [Test]
    public async Task A_slow_reader_gets_everything()
    {
        const int rounds = 3_000;
        var bytes = new byte[10_007];
        new Random(3).NextBytes(bytes);
        var sending = Task.Run(async () =>
        {
            for (var i = 0; i < rounds; i++) (await _link.SendAsync(bytes)).ShouldBeTrue();
        });
        var buffer = new byte[7_919];
        for (var received = 0L; received < (long)rounds * bytes.Length;)
        {
            var part = await _other.ReceiveAsync(buffer).WaitAsync(Timeout);
            part.ShouldBeGreaterThan(0);
            for (var i = 0; i < part; i += 97) buffer[i].ShouldBe(bytes[(int)((received + i) % bytes.Length)]);
            received += part;
        }

        await sending.WaitAsync(Timeout);
    }

    [Test]
    public async Task A_paused_reader_is_not_sent_more_than_its_buffer_holds()
    {
        _other.Blocking = false;
        var sent = 0L;
        while (sent < 256 << 20 && _other.Poll(TimeSpan.FromMilliseconds(300), SelectMode.SelectWrite))
        {
            int taken;
            while ((taken = TrySend(new byte[64 << 10])) > 0) sent += taken;
        }

        sent.ShouldBeLessThan(64 << 20);
        var read = await _link.Input.ReadAsync();
        var received = read.Buffer.Length;
        received.ShouldBeLessThan(256 << 10);
        _link.Input.AdvanceTo(read.Buffer.End);
        while (received < sent)
        {
            read = await _link.Input.ReadAsync().AsTask().WaitAsync(Timeout);
            received += read.Buffer.Length;
            _link.Input.AdvanceTo(read.Buffer.End);
        }

        received.ShouldBe(sent);
    }

    /// <summary>Every event would otherwise give it one more place in the queue, until it had all of the loop's time.</summary>
    [Test]
    public async Task A_link_with_much_to_read_has_one_place_in_the_queue()
    {
        const int total = 4 << 20;
        var sending = Task.Run(() =>
        {
            for (var sent = 0; sent < total;) sent += _other.Send(new byte[Math.Min(total - sent, 64 << 10)]);
        });
        var received = 0L;
        var perTurn = new List<long>();
        var isDone = new TaskCompletionSource();
        var hasBegun = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var turn = default(WorkItem)!;
        turn = new WorkItem(() =>
        {
            perTurn.Add(Volatile.Read(ref received));
            for (var i = 0; i < 3; i++) _link.OnReady(false);
            if (Volatile.Read(ref received) < total) _loops[0].Post(turn);
            else isDone.SetResult();
            hasBegun.TrySetResult();
        });
        var reading = Task.Run(async () =>
        {
            // Otherwise the reader could finish before the first turn.
            await hasBegun.Task;
            while (received < total)
            {
                var read = await _link.Input.ReadAsync();
                Volatile.Write(ref received, received + read.Buffer.Length);
                _link.Input.AdvanceTo(read.Buffer.End);
            }
        });
        _loops[0].Post(turn);
        await isDone.Task.WaitAsync(Timeout);
        await Task.WhenAll(sending, reading);
        perTurn.Zip(perTurn.Skip(1), (before, after) => after - before).Max().ShouldBeLessThan(256 << 10);
    }

    [Test]
    public async Task A_writer_that_waits_for_capacity_learns_that_the_link_was_closed()
    {
        var sending = _link.SendAsync(new byte[64 << 20]).AsTask();
        sending.IsCompleted.ShouldBeFalse();
        _link.Dispose();
        (await sending.WaitAsync(Timeout)).ShouldBeFalse();
        (await _link.SendAsync(new byte[1])).ShouldBeFalse();
    }

    [Test]
    public async Task The_reader_learns_that_the_link_was_closed()
    {
        var reading = _link.Input.ReadAsync().AsTask();
        _link.Dispose();
        (await reading.WaitAsync(Timeout)).IsCompleted.ShouldBeTrue();
    }

    [Test]
    public async Task The_reader_learns_that_the_peer_has_disconnected()
    {
        _other.Send([1, 2, 3]);
        _other.Dispose();
        ReadOnlySequence<byte> last;
        while (true)
        {
            var read = await _link.Input.ReadAsync().AsTask().WaitAsync(Timeout);
            last = read.Buffer;
            if (read.IsCompleted) break;
            _link.Input.AdvanceTo(last.Start, last.End);
        }

        last.ToArray().ShouldBe([1, 2, 3]);
    }

    /// <summary>Kestrel keeps a buffer across awaits, while the loop receives more.</summary>
    [Test]
    public async Task A_buffer_stays_valid_until_the_reader_advances()
    {
        _other.Send([1, 2, 3]);
        var kept = (await _link.Input.ReadAtLeastAsync(3).AsTask().WaitAsync(Timeout)).Buffer;
        var more = new byte[12_000];
        new Random(4).NextBytes(more);
        _other.Send(more);
        await Eventually.HoldsAsync(() => _link.Input.TryRead(out var read) && read.Buffer.Length == kept.Length + more.Length);
        kept.ToArray().ShouldBe([1, 2, 3]);
        _link.Input.AdvanceTo(kept.GetPosition(2));
        (await _link.Input.ReadAsync()).Buffer.ToArray().ShouldBe([3, .. more]);
    }

    [Test]
    public async Task A_cancelled_read_loses_nothing([Values] bool byToken)
    {
        using var cancellation = new CancellationTokenSource();
        _other.Send([1]);
        var rest = (await _link.Input.ReadAsync().AsTask().WaitAsync(Timeout)).Buffer;
        _link.Input.AdvanceTo(rest.Start, rest.End);
        var reading = _link.Input.ReadAsync(cancellation.Token).AsTask();
        reading.IsCompleted.ShouldBeFalse();
        if (byToken)
        {
            await cancellation.CancelAsync();
            await Should.ThrowAsync<OperationCanceledException>(reading.WaitAsync(Timeout));
        }
        else
        {
            _link.Input.CancelPendingRead();
            (await reading.WaitAsync(Timeout)).IsCanceled.ShouldBeTrue();
        }

        _other.Send([2]);
        var read = await _link.Input.ReadAsync().AsTask().WaitAsync(Timeout);
        read.IsCanceled.ShouldBeFalse();
        read.Buffer.ToArray().ShouldBe([1, 2]);
    }

    private int TrySend(byte[] bytes)
    {
        var sent = _other.Send(bytes, SocketFlags.None, out var error);
        return error == SocketError.Success ? sent : 0;
    }
}
