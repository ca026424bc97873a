using System.Buffers;
using KvStore.Protocol.Links;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners.Native;

/// <summary>Gets a frame; false ends the receiving.</summary>
internal delegate bool FrameHandler(in Frame frame);

/// <summary>How a node takes frames off a connection: one after the other. Connections take turns, and large frames are taken apart from all others.</summary>
internal sealed class FrameReceiver(FrameConnection connection, FrameHandler handle, Func<bool>? capacity, LargeFrames? large, FrameHandler? refuse, Func<long, bool>? keep)
{
    /// <summary>After so many bytes others get the thread: a socket that always has more would keep it.</summary>
    private const int BytesInARow = 64 << 10;

    private const int FirstCapacityPollMs = 2;

    /// <summary>Whoever has waited long waits a little longer: thousands may wait.</summary>
    private const int LastCapacityPollMs = 64;

    /// <summary>While frames wait for room, no more of them are received than this. A client whose requests fit in here has its Pings answered.</summary>
    private const int MaxAheadBytes = 128 << 10;

    /// <summary>Pings that were answered before their turn.</summary>
    private int _pongsAhead;

    /// <summary>When the first frames that are here came (<see cref="Environment.TickCount"/>), as far as they have waited for room.</summary>
    private readonly Queue<int> _cameMs = new();

    /// <summary>Why no further frame is taken off what has been received.</summary>
    private enum Stop
    {
        NeedsMore,
        Full,
        Large,
        Ended,
    }

    /// <summary>
    /// Receives frames until the connection ends or <paramref name="handle"/> returns false; between reads it waits for
    /// <paramref name="capacity"/>, which is how a client that does not take its answers is no longer read from.
    /// </summary>
    /// <param name="handle">Gets every frame; the next one only when it has returned.</param>
    /// <param name="capacity">Null: there always is.</param>
    /// <param name="large">Takes frames that are large; null: they come as all others.</param>
    /// <param name="refuse">Gets large frames for which there is no memory, without their body.</param>
    /// <param name="keep">
    /// Hears how many bytes of frames wait here. If it returns false, there is no memory for more. A frame whose rest is missing is then taken like a large one.
    /// </param>
    /// <exception cref="WireException">The stream cannot be followed any further.</exception>
    public static Task RunAsync(
        FrameConnection connection, FrameHandler handle, Func<bool>? capacity = null, LargeFrames? large = null, FrameHandler? refuse = null, Func<long, bool>? keep = null) =>
        connection.ReceiveAsync(new FrameReceiver(connection, handle, capacity, large, refuse, keep).ReceiveFramesAsync);

    private async Task ReceiveFramesAsync()
    {
        var input = connection.Input;
        var inARow = 0L;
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

            // What is left unread is offered again at once, be it to this loop or to the next one.
            inARow += before - buffer.Length;
            if (keep is not null && !keep(buffer.Length) && stop == Stop.NeedsMore) stop = Stop.Large;
            var next = stop == Stop.Large ? (int)FrameReader.LengthOf(buffer) : 0;
            if (stop == Stop.NeedsMore) input.AdvanceTo(buffer.Start, buffer.End);
            else input.AdvanceTo(buffer.Start);
            if (stop == Stop.Ended || (stop == Stop.NeedsMore && result.IsCompleted)) return;
            if (stop == Stop.Full) await WaitForCapacityAsync(capacity!);
            if (stop == Stop.Large && !await ReceiveLargeAsync(next, large!, refuse!)) return;
            if (stop != Stop.Large && (connection.TakesTurns || inARow < BytesInARow)) continue;
            inARow = 0;
            await Task.Yield();
        }
    }

    private Stop HandleAll(ref ReadOnlySequence<byte> buffer)
    {
        while (true)
        {
            if (capacity is not null && !capacity()) return Stop.Full;
            if (large is not null && FrameReader.ClaimOf(buffer) is var claim && claim <= connection.FrameLimit && LargeFrames.IsLarge(claim)) return Stop.Large;
            if (!FrameReader.TryRead(ref buffer, connection.FrameLimit, out var frame)) return Stop.NeedsMore;
            EndWait(ref frame);
            if (frame.Type == FrameType.Ping && _pongsAhead > 0) _pongsAhead--;
            else if (!handle(frame)) return Stop.Ended;
        }
    }

    /// <summary>Takes the large frame that comes next, on the thread for those.</summary>
    private async Task<bool> ReceiveLargeAsync(int length, LargeFrames apart, FrameHandler without)
    {
        var input = connection.Input;
        using var place = await apart.EnterAsync(ClientSession.AddressOf(connection.Remote).Host, length, input.CancelPendingRead);
        using var frame = new PartialFrame(length, place.IsHeld);
        while (!frame.IsComplete)
        {
            var result = await input.ReadAsync();
            await apart.SwitchToLane();
            connection.Touch();
            if (place.IsAskedBack)
            {
                frame.Drop();
                place.Dispose();
            }

            var taken = frame.Add(result.Buffer);
            place.Received(result.Buffer.Slice(0, taken).Length);
            input.AdvanceTo(taken);
            if (connection.IsClosed || (result.IsCompleted && !frame.IsComplete)) return false;
        }

        var whole = frame.Read();
        EndWait(ref whole);
        return frame.IsKept ? handle(whole) : without(whole);
    }

    private void EndWait(ref Frame frame)
    {
        if (_cameMs.TryDequeue(out var cameMs)) frame = frame with { WaitedMs = Environment.TickCount - cameMs };
    }

    private async Task WaitForCapacityAsync(Func<bool> isThere)
    {
        var looked = 0L;
        for (var pauseMs = FirstCapacityPollMs; !isThere(); pauseMs = Math.Min(2 * pauseMs, LastCapacityPollMs))
        {
            await Task.Delay(TimeSpan.FromMilliseconds(pauseMs));
            if (connection.IsClosed) return;

            // Whoever reads slowly has nothing to say meanwhile, and must not be cut off in the middle of an answer.
            if (LookAhead(ref looked) || connection.PendingBytes > 0) connection.Touch();
        }

        // All that is here may have been looked at, and nothing more may come.
        connection.Input.CancelPendingRead();
    }

    /// <summary>
    /// Notes which frames have come. A Ping asks whether the node lives, not whether it has room: it is answered out of turn, and passed over when its turn
    /// comes.
    /// </summary>
    /// <param name="looked">How many bytes were here the last time.</param>
    /// <returns>False if the client is silent. If there is no place for more, silence proves nothing.</returns>
    private bool LookAhead(ref long looked)
    {
        var input = connection.Input;
        if (!input.TryRead(out var result)) return false;
        var (here, ahead) = (result.Buffer, result.Buffer);
        var (frames, pings) = (0, 0);
        while (here.Length != looked && FrameReader.TryRead(ref ahead, connection.FrameLimit, out var frame))
        {
            if (++frames > _cameMs.Count) _cameMs.Enqueue(Environment.TickCount);
            if (frame.Type == FrameType.Ping && ++pings > _pongsAhead) connection.TrySend(FrameType.Pong, frame.RequestId, default);
        }

        _pongsAhead = Math.Max(_pongsAhead, pings);

        // As looked at only if there is memory for more, because that makes room for it.
        if (here.Length < MaxAheadBytes && keep?.Invoke(here.Length) != false) input.AdvanceTo(here.Start, here.End);
        else input.AdvanceTo(here.Start);
        looked = here.Length;
        return !result.IsCompleted;
    }
}
