using System.Buffers;
using System.Net;
using System.Net.Sockets;
using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Framing;
using KvStore.Protocol.Links;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Framing;

internal sealed class FrameReceiverTests
{
    private const int LargeBytes = 3 << 20;
    private const ulong Elsewhere = 1;

    private static readonly ulong Here = ClientAddress.Of(new IPEndPoint(IPAddress.Loopback, 0)).Host;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    private Socket _client = null!;
    private FrameConnection _connection = null!;
    private FairShares _memory = null!;
    private LargeFrames _large = null!;
    private EventLoops _loops = null!;

    [SetUp]
    public async Task ConnectAsync()
    {
        _loops = new EventLoops(1, e => throw e);
        using var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        listener.Listen();
        _client = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await _client.ConnectAsync(listener.LocalEndPoint!);
        _connection = new FrameConnection(await listener.AcceptAsync(), _loops.Serve) { FrameLimit = Limits.FrameBytes };
        _memory = new FairShares(LargeBytes + 100);
        _large = new LargeFrames(new ThreadPoolScheduler(_ => { }), _memory);
    }

    [TearDown]
    public void Disconnect()
    {
        _client.Dispose();
        _connection.Dispose();
        _large.Dispose();
        _loops.Dispose();
    }

    [Test]
    public async Task A_client_does_not_count_as_silent_while_the_receive_buffer_is_full()
    {
        var full = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var receiving = FrameReceiver.RunAsync(_connection, (in Frame _) => true, () =>
        {
            full.TrySetResult();
            return false;
        });
        var begun = new byte[128 << 10];
        BitConverter.TryWriteBytes(begun, 1 << 20);
        await _client.SendAsync(begun);
        await full.Task;
        var last = 0L;
        await Eventually.HoldsAsync(() =>
        {
            var fell = _connection.SilentMs < last;
            last = _connection.SilentMs;
            return fell;
        });
        _connection.Dispose();
        await receiving.WaitAsync(Timeout);
    }

    /// <summary>Its requests may wait for hours.</summary>
    [TestCase(false)]
    [TestCase(true)]
    public async Task A_client_that_says_nothing_counts_as_silent_although_no_request_is_taken(bool hasLeft)
    {
        var receiving = FrameReceiver.RunAsync(_connection, (in Frame _) => true, () => false);
        await _client.SendAsync(new byte[] { 1 });
        if (hasLeft) _client.Shutdown(SocketShutdown.Send);
        await Eventually.HoldsAsync(() => _connection.SilentMs > 500);
        _connection.Dispose();
        await receiving.WaitAsync(Timeout);
    }

    /// <summary>It would take the memory and the thread for those of clients.</summary>
    [Test]
    public async Task A_large_frame_of_a_caller_without_a_slot_is_refused_before_it_has_arrived()
    {
        _connection.FrameLimit = 64 << 10;
        var receiving = FrameReceiver.RunAsync(_connection, (in Frame _) => true, large: _large, refuse: (in Frame _) => true);
        await _client.SendAsync(BitConverter.GetBytes(1 << 20));
        (await Should.ThrowAsync<WireException>(() => receiving.WaitAsync(Timeout))).Error.ShouldBe(WireError.FrameTooLarge);
    }

    [Test]
    public async Task Pings_are_answered_while_requests_wait_for_capacity()
    {
        var hasCapacity = false;
        var handled = new List<(FrameType Type, ulong Id)>();
        var receiving = FrameReceiver.RunAsync(_connection, (in Frame frame) =>
        {
            handled.Add((frame.Type, frame.RequestId));
            return frame.RequestId != 9;
        }, () => Volatile.Read(ref hasCapacity));
        await _client.SendAsync(FrameOf(FrameType.Get, 1, 100));
        for (var ping = 2UL; ping <= 4; ping++)
        {
            await _client.SendAsync(FrameOf(FrameType.Ping, ping, 0));
            var pong = new byte[Frame.HeaderSize];
            await _client.ReceiveAsync(pong).WaitAsync(Timeout);
            (pong[8], pong[12]).ShouldBe(((byte)FrameType.Pong, (byte)ping));
        }

        Volatile.Write(ref hasCapacity, true);
        await _client.SendAsync(FrameOf(FrameType.Get, 9, 100));
        await receiving.WaitAsync(Timeout);
        handled.ShouldBe([(FrameType.Get, 1UL), (FrameType.Get, 9UL)]);
    }

    [Test]
    public async Task A_frame_says_how_long_it_has_waited_for_capacity()
    {
        const int milliseconds = 50;
        var hasCapacity = false;
        var first = new TaskCompletionSource<int>(TaskCreationOptions.RunContinuationsAsynchronously);
        var last = 0;
        var receiving = FrameReceiver.RunAsync(_connection, (in Frame frame) =>
        {
            last = frame.WaitedMs;
            return first.TrySetResult(last);
        }, () => Volatile.Read(ref hasCapacity));
        await _client.SendAsync(FrameOf(FrameType.Get, 1, 100));
        await _client.SendAsync(FrameOf(FrameType.Ping, 2, 0));
        await _client.ReceiveAsync(new byte[Frame.HeaderSize]).WaitAsync(Timeout);
        var cameMs = Environment.TickCount64;
        await Eventually.HoldsAsync(() => Environment.TickCount64 - cameMs >= milliseconds);
        Volatile.Write(ref hasCapacity, true);
        (await first.Task.WaitAsync(Timeout)).ShouldBeGreaterThanOrEqualTo(milliseconds);
        await _client.SendAsync(FrameOf(FrameType.Get, 3, 100));
        await receiving.WaitAsync(Timeout);
        last.ShouldBe(0);
    }

    [Test]
    public async Task A_frame_that_has_begun_when_there_is_no_capacity_is_taken_later()
    {
        var hasCapacity = true;
        var refused = new SemaphoreSlim(0);
        var handled = new List<ulong>();
        var receiving = FrameReceiver.RunAsync(_connection, (in Frame frame) =>
        {
            handled.Add(frame.RequestId);
            return frame.RequestId != 2;
        }, () =>
        {
            if (!Volatile.Read(ref hasCapacity)) refused.Release();
            return Volatile.Read(ref hasCapacity);
        }, keep: bytes =>
        {
            // The first part of the frame has arrived.
            if (bytes == 500) Volatile.Write(ref hasCapacity, false);
            return true;
        });
        var frame = FrameOf(FrameType.Get, 1, 1000);
        await _client.SendAsync(frame.AsMemory(0, 500));
        await Eventually.HoldsAsync(() => !Volatile.Read(ref hasCapacity));
        await _client.SendAsync(frame.AsMemory(500));
        for (var looks = 0; looks < 5; looks++) (await refused.WaitAsync(Timeout)).ShouldBeTrue();
        Volatile.Write(ref hasCapacity, true);
        await _client.SendAsync(FrameOf(FrameType.Get, 2, 100));
        await receiving.WaitAsync(Timeout);
        handled.ShouldBe([1UL, 2UL]);
    }

    /// <summary>The client sends a megabyte.</summary>
    [Test]
    public async Task While_frames_wait_for_capacity_no_more_are_received_than_there_is_memory_for()
    {
        const int memory = 50_000;
        const int frames = 1_000;
        var hasCapacity = false;
        var (most, refusals, handled) = (0L, 0, 0);
        var receiving = FrameReceiver.RunAsync(_connection, (in Frame _) => ++handled < frames, () => Volatile.Read(ref hasCapacity), keep: bytes =>
        {
            most = Math.Max(most, bytes);
            if (bytes > memory) Interlocked.Increment(ref refusals);
            return bytes <= memory;
        });
        var sending = _client.SendAsync(Enumerable.Range(1, frames).SelectMany(id => FrameOf(FrameType.Get, (ulong)id, 1000)).ToArray());
        await Eventually.HoldsAsync(() => Volatile.Read(ref refusals) > 5);
        most.ShouldBeLessThan(memory + (32 << 10));
        Volatile.Write(ref hasCapacity, true);
        await receiving.WaitAsync(Timeout);
        await sending;
        handled.ShouldBe(frames);
    }

    [Test]
    public async Task Large_frames_are_taken_apart_from_the_others_and_in_their_order()
    {
        var handled = new List<(ulong Id, long Bytes, string? Thread)>();
        var receiving = FrameReceiver.RunAsync(_connection, (in Frame frame) =>
            {
                using var body = FrameBody.Open(frame);
                handled.Add((frame.RequestId, body.Span.Length, Thread.CurrentThread.Name));
                return frame.RequestId != 4;
            },
            null, _large, (in Frame _) => false);
        await _client.SendAsync(FrameOf(FrameType.Write, 1, 100));
        await _client.SendAsync(FrameOf(FrameType.Write, 2, LargeBytes));
        await _client.SendAsync(FrameOf(FrameType.Write, 3, LargeBytes, compress: true));
        await _client.SendAsync(FrameOf(FrameType.Write, 4, 100));
        await receiving.WaitAsync(Timeout);
        handled.Select(frame => (frame.Id, frame.Bytes)).ShouldBe([(1UL, 100L), (2UL, LargeBytes), (3UL, LargeBytes), (4UL, 100L)]);
        handled.Select(frame => frame.Thread == "large-requests-0").ShouldBe([false, true, true, false]);
    }

    [Test]
    public async Task A_large_frame_without_memory_is_refused_and_the_connection_stays_open()
    {
        var handled = new List<(ulong Id, long Bytes, bool IsRefused)>();
        using (await _large.EnterAsync(Here, LargeBytes, () => { }))
        {
            var receiving = FrameReceiver.RunAsync(_connection, (in Frame frame) =>
                {
                    handled.Add((frame.RequestId, frame.Body.Length, false));
                    return false;
                },
                null, _large, (in Frame frame) =>
                {
                    handled.Add((frame.RequestId, frame.Body.Length, true));
                    return true;
                });
            await _client.SendAsync(FrameOf(FrameType.Write, 1, LargeBytes));
            await _client.SendAsync(FrameOf(FrameType.Write, 2, 100));
            await receiving.WaitAsync(Timeout);
        }

        handled.ShouldBe([(1UL, 0L, true), (2UL, 100L, false)]);
    }

    [Test]
    public async Task A_frame_shorter_than_its_header_is_not_large_whatever_it_claims()
    {
        var frame = new byte[Frame.HeaderSize + sizeof(uint)];
        frame[0] = sizeof(uint);
        frame[9] = (byte)FrameFlags.Compressed;
        BitConverter.TryWriteBytes(frame.AsSpan(Frame.HeaderSize), LargeBytes);
        using var other = await _large.EnterAsync(Here, LargeBytes + 100, () => { });
        var receiving = FrameReceiver.RunAsync(_connection, (in Frame _) => true, null, _large, (in Frame _) => false);
        await _client.SendAsync(frame);
        (await Should.ThrowAsync<WireException>(() => receiving.WaitAsync(Timeout))).Error.ShouldBe(WireError.FrameTooSmall);
    }

    [Test]
    [Slow]
    public async Task A_stalled_large_frame_loses_its_memory_to_others()
    {
        var refused = new TaskCompletionSource<ulong>(TaskCreationOptions.RunContinuationsAsynchronously);
        var receiving = FrameReceiver.RunAsync(_connection, (in Frame _) => true, null, _large, (in Frame frame) =>
        {
            refused.TrySetResult(frame.RequestId);
            return false;
        });
        var frame = FrameOf(FrameType.Write, 1, LargeBytes);
        await _client.SendAsync(frame.AsMemory(0, LargeBytes / 2));
        await Eventually.HoldsAsync(() => _memory.Taken > 0);
        var isHeld = false;
        while (!isHeld)
        {
            using var other = await _large.EnterAsync(Here, LargeBytes, () => { });
            isHeld = other.IsHeld;
        }

        await _client.SendAsync(frame.AsMemory(LargeBytes / 2));
        (await refused.Task.WaitAsync(Timeout)).ShouldBe(1UL);
        await receiving.WaitAsync(Timeout);
    }

    /// <summary>No frame is slow, so no reservation is revoked.</summary>
    [Test]
    public async Task A_host_whose_large_frames_take_all_memory_does_not_hold_up_those_of_others()
    {
        using var first = await _large.EnterAsync(Here, LargeBytes / 2, () => { });
        using var second = await _large.EnterAsync(Here, LargeBytes / 2, () => { });
        var third = _large.EnterAsync(Here, LargeBytes / 2, () => { }).AsTask();
        using var other = await _large.EnterAsync(Elsewhere, LargeBytes / 2, () => { });
        other.IsHeld.ShouldBeTrue();
        (await third.WaitAsync(Timeout)).IsHeld.ShouldBeFalse();
    }

    /// <summary>An equal part of the memory is less than one frame, so each has to wait for that of another one.</summary>
    [Test]
    public async Task Hosts_are_served_round_robin_however_many_large_frames_one_has()
    {
        using var first = await _large.EnterAsync(Here, LargeBytes, () => { });
        var second = _large.EnterAsync(Here, LargeBytes, () => { }).AsTask();
        var third = _large.EnterAsync(Here, LargeBytes, () => { }).AsTask();
        var other = _large.EnterAsync(Elsewhere, LargeBytes, () => { }).AsTask();
        first.Dispose();
        (await second.WaitAsync(Timeout)).Dispose();
        using (var turn = await other.WaitAsync(Timeout)) turn.IsHeld.ShouldBeTrue();
        using var last = await third.WaitAsync(Timeout);
        last.IsHeld.ShouldBeTrue();
    }

    [Test]
    public async Task A_frame_that_may_not_wait_here_for_its_rest_is_taken_like_a_large_one()
    {
        var kept = new List<long>();
        string? thread = null;
        var receiving = FrameReceiver.RunAsync(_connection, (in Frame _) =>
            {
                thread = Thread.CurrentThread.Name;
                return false;
            },
            null, _large, (in Frame _) => false, bytes =>
            {
                kept.Add(bytes);
                return false;
            });
        var frame = FrameOf(FrameType.Write, 1, 1000);
        await _client.SendAsync(frame.AsMemory(0, 500));
        await Eventually.HoldsAsync(() => _memory.Taken > 0);
        await _client.SendAsync(frame.AsMemory(500));
        await receiving.WaitAsync(Timeout);
        (kept[0], thread).ShouldBe((500L, "large-requests-0"));
    }

    private static byte[] FrameOf(FrameType type, ulong id, int bytes, bool compress = false)
    {
        var frame = new ArrayBufferWriter<byte>();
        FrameWriter.Write(frame, type, id, new byte[bytes], new FrameOptions(Compress: compress));
        return frame.WrittenSpan.ToArray();
    }
}
