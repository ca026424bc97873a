using System.Buffers;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Links;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Framing;

/// <summary>Handles one frame. False ends the receive loop.</summary>
internal delegate bool FrameHandler(in Frame frame);

/// <summary>
/// The receive loop of a node's connection. It handles frames in order, yields the thread to other connections, and moves large frames to their own thread.
/// </summary>
internal sealed class FrameReceiver(
    FrameConnection connection, FrameHandler handle, Func<bool>? capacity, LargeFrames? large, FrameHandler? refuse, Func<long, bool>? keep)
{
    /// <summary>The loop yields after this many bytes, because a socket that always has more would keep the thread.</summary>
    private const int YieldAfterBytes = 64 << 10;

    /// <summary>The polling backs off to this interval, because thousands of connections may be waiting.</summary>
    private const int LastCapacityPollMs = 64;

    /// <summary>The most bytes that are received while frames wait for capacity. A client whose requests fit into these still has its Pings answered.</summary>
    private const int MaxAheadBytes = 128 << 10;

    /// <summary>The number of Pings that were answered ahead of the requests before them.</summary>
    private int _pongsAhead;

    /// <summary>The arrival times (<see cref="Environment.TickCount"/>) of the buffered frames that have waited for capacity.</summary>
    private readonly Queue<int> _arrivedMs = new();

    /// <summary>Why the loop has stopped taking frames from the buffer.</summary>
    private enum Stop
    {
        NeedsMore,
        Full,
        Large,
        Ended,
    }

    /// <summary>
    /// Receives frames until the connection ends or <paramref name="handle"/> returns false. Before each frame it waits for <paramref name="capacity"/>: this
    /// is the backpressure on a client that does not read its replies.
    /// </summary>
    /// <param name="handle">Gets the frames one at a time.</param>
    /// <param name="capacity">Null if there is no limit.</param>
    /// <param name="large">Null if large frames are handled like all others.</param>
    /// <param name="refuse">Gets large frames for which there is no memory, without their body.</param>
    /// <param name="keep">
    /// Is told how many bytes are buffered, and returns false if there is no memory for more. An incomplete frame is then received like a large one.
    /// </param>
    /// <exception cref="WireException">The rest of the stream cannot be read.</exception>
    public static Task RunAsync(
        FrameConnection connection, FrameHandler handle, Func<bool>? capacity = null, LargeFrames? large = null, FrameHandler? refuse = null,
        Func<long, bool>? keep = null) =>
        connection.ReceiveAsync(new FrameReceiver(connection, handle, capacity, large, refuse, keep).ReceiveFramesAsync);

    private async Task ReceiveFramesAsync()
    {
        var input = connection.Input;
        var sinceYield = 0L;
        while (!connection.IsClosed)
        {
            var result = await input.ReadAsync();
            if (connection.IsClosed) return;
            connection.Touch();
            var buffer = result.Buffer;
            var before = buffer.Length;
            Stop stop;
            FlushScope.Enter();
            try
            {
                stop = HandleAll(ref buffer);
            }
            finally
            {
                FlushScope.Leave();
            }

            // The next read returns the unconsumed bytes at once, in this loop or in the one that follows the handshake.
            sinceYield += before - buffer.Length;
            if (keep is not null && !keep(buffer.Length) && stop == Stop.NeedsMore) stop = Stop.Large;
            var next = stop == Stop.Large ? (int)FrameReader.LengthOf(buffer) : 0;
            if (stop == Stop.NeedsMore) input.AdvanceTo(buffer.Start, buffer.End);
            else input.AdvanceTo(buffer.Start);
            if (stop == Stop.Ended || (stop == Stop.NeedsMore && result.IsCompleted)) return;
            if (stop == Stop.Full) await WaitForCapacityAsync(capacity!);
            if (stop == Stop.Large && !await ReceiveLargeAsync(next, large!, refuse!)) return;
            if (stop != Stop.Large && (connection.TakesTurns || sinceYield < YieldAfterBytes)) continue;
            sinceYield = 0;
            await Task.Yield();
        }
    }

    private Stop HandleAll(ref ReadOnlySequence<byte> buffer)
    {
        while (true)
        {
            if (capacity is not null && !capacity()) return Stop.Full;
            if (large is not null && FrameReader.ClaimOf(buffer) is var claim && claim <= connection.FrameLimit && LargeFrames.IsLarge(claim))
                return Stop.Large;
            if (!FrameReader.TryRead(ref buffer, connection.FrameLimit, out var frame)) return Stop.NeedsMore;
            EndWait(ref frame);
            if (frame.Type == FrameType.Ping && _pongsAhead > 0) _pongsAhead--;
            else if (!handle(frame)) return Stop.Ended;
        }
    }

    /// <summary>Receives the next frame on the thread for large frames.</summary>
    private async Task<bool> ReceiveLargeAsync(int length, LargeFrames frames, FrameHandler refuseFrame)
    {
        var input = connection.Input;
        using var reservation = await frames.EnterAsync(ClientAddress.Of(connection.Remote).Host, length, input.CancelPendingRead);
        using var frame = new PartialFrame(length, reservation.IsHeld);
        while (!frame.IsComplete)
        {
            var result = await input.ReadAsync();
            await frames.SwitchToLane();
            connection.Touch();
            if (reservation.IsRevoked)
            {
                frame.Drop();
                reservation.Dispose();
            }

            var taken = frame.Add(result.Buffer);
            reservation.Received(result.Buffer.Slice(0, taken).Length);
            input.AdvanceTo(taken);
            if (connection.IsClosed || (result.IsCompleted && !frame.IsComplete)) return false;
        }

        var whole = frame.Read();
        EndWait(ref whole);
        return frame.IsKept ? handle(whole) : refuseFrame(whole);
    }

    private void EndWait(ref Frame frame)
    {
        if (_arrivedMs.TryDequeue(out var arrivedMs)) frame = frame with { WaitedMs = Environment.TickCount - arrivedMs };
    }

    private async Task WaitForCapacityAsync(Func<bool> hasCapacity)
    {
        var examined = 0L;
        var backoff = new Backoff(TimeSpan.FromMilliseconds(2), TimeSpan.FromMilliseconds(LastCapacityPollMs));
        while (!hasCapacity())
        {
            await Task.Delay(backoff.Next());
            if (connection.IsClosed) return;

            // A client that reads slowly sends nothing meanwhile, and must not be cut off in the middle of a reply.
            if (LookAhead(ref examined) || connection.PendingBytes > 0) connection.Touch();
        }

        // The next read must not block: all buffered bytes may count as examined, and the client may send no more.
        connection.Input.CancelPendingRead();
    }

    /// <summary>
    /// Records the arrival times of buffered frames. A Ping asks whether the node is alive, not whether it has capacity, so it is answered at once and skipped
    /// later.
    /// </summary>
    /// <param name="examined">The number of bytes that were buffered at the previous call.</param>
    /// <returns>False if the client is silent. If the buffer is full, silence proves nothing.</returns>
    private bool LookAhead(ref long examined)
    {
        var input = connection.Input;
        if (!input.TryRead(out var result)) return false;
        var (here, ahead) = (result.Buffer, result.Buffer);
        var (frames, pings) = (0, 0);
        while (here.Length != examined && FrameReader.TryRead(ref ahead, connection.FrameLimit, out var frame))
        {
            if (++frames > _arrivedMs.Count) _arrivedMs.Enqueue(Environment.TickCount);
            if (frame.Type == FrameType.Ping && ++pings > _pongsAhead) connection.TrySend(FrameType.Pong, frame.RequestId, default);
        }

        _pongsAhead = Math.Max(_pongsAhead, pings);

        // Marking the bytes as examined lets the pipe receive more, so that happens only if there is memory for it.
        if (here.Length < MaxAheadBytes && keep?.Invoke(here.Length) != false) input.AdvanceTo(here.Start, here.End);
        else input.AdvanceTo(here.Start);
        examined = here.Length;
        return !result.IsCompleted;
    }
}
