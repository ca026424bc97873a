using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Links;

/// <summary>
/// The outgoing bytes of one connection. Any number of threads append frames under a short lock. One of them at a time gives everything to the
/// socket, so that many frames share one system call. The queue has no limit: see <see cref="Enqueued"/>.
/// </summary>
/// <param name="link">The link that the bytes are sent on.</param>
/// <param name="onBroken">
/// Called once when the connection accepts nothing more, with the cause if there is one. It is not called after <see cref="Dispose"/>.
/// </param>
/// <param name="onTaken">Called each time when the socket has taken what it was given, or most of it.</param>
internal sealed class OutgoingQueue(ILink link, Action<Exception?> onBroken, Action? onTaken = null) : IDisposable
{
    /// <summary>
    /// A long queue is kept in buffers of this size. One growing buffer would take up to twice what it holds, leave as much garbage, and be returned only when
    /// its last byte has left.
    /// </summary>
    private const int ChunkBytes = FrameMemory.ChunkBytes;

    [ThreadStatic]
    private static FrameBuffer? t_scratch;

    private readonly Lock _gate = new();

    /// <summary>Full buffers, oldest first. Unless it is empty, <see cref="_filling"/> has bytes, too.</summary>
    private readonly Queue<FrameBuffer> _full = new();
    private FrameBuffer _filling = new();
    private FrameBuffer _spare = new();
    private bool _flushing;
    private int _deferredBy;
    private bool _closed;
    private ulong _enqueued;
    private ulong _handedOver;

    /// <summary>Whether bytes from <paramref name="offset"/> on may have left this process. The answer is final when the queue is closed.</summary>
    public bool IsHandedOver(ulong offset)
    {
        lock (_gate) return offset < _handedOver;
    }

    /// <summary>Bytes appended since the connection was opened.</summary>
    public long Enqueued => (long)Volatile.Read(ref _enqueued);

    /// <summary>A buffer of the calling thread, for encoding a frame before it is appended. The caller clears it.</summary>
    public static FrameBuffer Scratch => t_scratch ??= new FrameBuffer();

    /// <summary>Appends a whole frame. False if the queue is closed. Then no byte of the frame will be sent.</summary>
    public bool TryAppend(ReadOnlySpan<byte> frame)
    {
        ulong offset = 0;
        return TryAppend(frame, ref offset);
    }

    /// <inheritdoc cref="TryAppend(ReadOnlySpan{byte})"/>
    /// <param name="frame">Copied.</param>
    /// <param name="offset">Where the frame begins, counted in bytes of the connection. Set before any byte of the frame leaves.</param>
    /// <param name="rest">The rest of the frame, if it is in two pieces.</param>
    internal bool TryAppend(ReadOnlySpan<byte> frame, ref ulong offset, ReadOnlySpan<byte> rest = default)
    {
        lock (_gate)
        {
            if (_closed) return false;
            offset = _enqueued;
            Append(frame);
            Append(rest);
            Volatile.Write(ref _enqueued, _enqueued + (ulong)(frame.Length + rest.Length));
            if (_flushing) return true;
            if (FlushScope.TryDefer(this, ref _deferredBy)) return true;

            _flushing = true;
        }

        _ = FlushAsync();
        return true;
    }

    /// <summary><see cref="FlushScope"/> calls this at the end of the scope that must flush.</summary>
    internal void FlushDeferred()
    {
        lock (_gate)
        {
            _deferredBy = 0;
            if (_flushing || _closed || _filling.Length == 0) return;
            _flushing = true;
        }

        _ = FlushAsync();
    }

    /// <summary>Sends nothing more.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            if (_closed) return;
            _closed = true;
            _filling.Dispose();
            while (_full.TryDequeue(out var buffer)) buffer.Dispose();

            // A running flusher owns the spare buffer and the pipe, and ends them itself.
            if (!_flushing) End();
        }
    }

    private void Append(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            if (_filling.Length == ChunkBytes)
            {
                _full.Enqueue(_filling);
                _filling = new FrameBuffer();
            }

            // The extension method Write would grow the buffer step by step while other threads wait.
            var count = Math.Min(bytes.Length, ChunkBytes - _filling.Length);
            bytes[..count].CopyTo(_filling.GetSpan(count));
            _filling.Advance(count);
            bytes = bytes[count..];
        }
    }

    private async Task FlushAsync()
    {
        Exception? cause;
        try
        {
            while (true)
            {
                FrameBuffer batch;
                lock (_gate)
                {
                    if (_closed || _filling.Length == 0)
                    {
                        _flushing = false;
                        if (_closed) End();
                        return;
                    }

                    if (_full.Count > 0) batch = _full.Dequeue();
                    else (batch, _filling) = (_filling, _spare);
                    _spare = batch;
                    _handedOver += (ulong)batch.Length;
                }

                var isTaken = await link.SendAsync(batch.WrittenMemory).ConfigureAwait(false);

                // The array is returned, so that a quiet connection has none.
                batch.Dispose();
                if (!isTaken) break;
                onTaken?.Invoke();
            }

            cause = null;
        }
        catch (Exception exception)
        {
            cause = exception;
        }

        lock (_gate)
        {
            _flushing = false;
            if (_closed) End();
        }

        onBroken(cause);
    }

    private void End()
    {
        _spare.Dispose();
        link.EndSending();
    }
}
