using System.IO.Pipelines;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Threading.Tasks.Sources;
using KvStore.Protocol.Links;

namespace KvStore.Core.Io.Loops;

/// <summary>
/// The receiving half of a <see cref="LoopLink"/>. The loop receives, and runs a waiting reader at once on the received bytes. A reader that is busy on
/// another thread finds them later.
/// </summary>
/// <param name="socket">The link's socket.</param>
/// <param name="resume">Makes the loop call <see cref="Receive"/> again, after a pause.</param>
internal sealed class LoopReceiver(Socket socket, Action resume) : PipeReader, IValueTaskSource<ReadResult>
{
    /// <summary>After so many bytes, the loop serves others first.</summary>
    private const int BytesInARow = 32 << 10;
    private const int PriorityBytesInARow = 1 << 20;

    /// <summary>So much is received before the reader looks at it. A frame may be larger, because bytes that the reader has examined do not count.</summary>
    private const int PauseBytes = 16 << 10;

    /// <summary>Guards the buffer and the two flags. The reader never runs under it.</summary>
    private readonly Lock _gate = new();
    private readonly ReceiveBuffer _buffer = new();
    private bool _isWaiting;
    private bool _isPaused;

    private ManualResetValueTaskSourceCore<bool> _wait;
    private CancellationTokenRegistration _cancellation;
    private int _arrayBytes = ReceiveBuffer.MinBytes;
    private int _error;

    /// <summary>The errno that ended receiving, or 0.</summary>
    public int Error => Volatile.Read(ref _error);

    /// <inheritdoc cref="ILink.EmptyReads"/>
    public int EmptyReads { get; private set; }

    /// <summary>The bytes that the reader has consumed since the link was opened.</summary>
    public long BytesConsumed
    {
        get
        {
            lock (_gate) return _buffer.Progress.Consumed;
        }
    }

    /// <summary>Returns the bytes that have reached this host, with those in the socket. 0 if that is closed.</summary>
    public long CountArrived()
    {
        try
        {
            lock (_gate) return _buffer.Progress.Received + socket.Available;
        }
        catch (Exception closed) when (closed is ObjectDisposedException or SocketException)
        {
            return 0;
        }
    }

    /// <summary>Receives what the socket has. Only the loop calls this.</summary>
    /// <param name="isEnding">The other side sends nothing more, or the connection is broken.</param>
    /// <returns>True if there may be more, and it is the turn of other links.</returns>
    public bool Receive(bool isEnding, bool hasPriority)
    {
        for (var left = hasPriority ? PriorityBytesInARow : BytesInARow; left > 0;)
        {
            int space, received;
            bool mustWake;
            lock (_gate)
            {
                _isPaused = _buffer.UnexaminedBytes >= PauseBytes;
                if (_isPaused || _buffer.HasEnded) return false;
                var span = _buffer.GetSpan(_arrayBytes);
                (space, received) = (span.Length, ReceiveInto(span));
                _buffer.Commit(received);
                if (received < space) EmptyReads++;
                mustWake = _buffer.IsReadable && TryEndWait();
            }

            if (mustWake) _wait.SetResult(true);

            // Further bytes raise a new event. An end of stream that came with these bytes does not.
            if (received == 0 || (received < space && !isEnding))
            {
                _arrayBytes = ReceiveBuffer.MinBytes;
                return false;
            }

            _arrayBytes = Math.Min(2 * _arrayBytes, BytesInARow);
            left -= received;
        }

        return true;
    }

    /// <summary>The link was closed.</summary>
    public void End()
    {
        lock (_gate) _buffer.End();
        Wake();
    }

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        if (cancellationToken.IsCancellationRequested) return ValueTask.FromCanceled<ReadResult>(cancellationToken);
        lock (_gate)
        {
            if (_isWaiting) throw new InvalidOperationException("the link has a reader already");
            if (_buffer.TryRead(out var result)) return new ValueTask<ReadResult>(result);
            _wait.Reset();
            _isWaiting = true;
        }

        _cancellation = cancellationToken.UnsafeRegister(static receiver => ((LoopReceiver)receiver!).Wake(), this);
        return new ValueTask<ReadResult>(this, _wait.Version);
    }

    public override bool TryRead(out ReadResult result)
    {
        lock (_gate) return _buffer.TryRead(out result);
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        lock (_gate)
        {
            _buffer.AdvanceTo(consumed, examined);
            if (!_isPaused || _buffer.UnexaminedBytes >= PauseBytes / 2) return;
            _isPaused = false;
        }

        resume();
    }

    public override void CancelPendingRead()
    {
        bool mustWake;
        lock (_gate)
        {
            _buffer.Cancel();
            mustWake = TryEndWait();
        }

        if (mustWake) _wait.SetResult(true);
    }

    public override void Complete(Exception? exception = null)
    {
        lock (_gate) _buffer.Complete();
        Wake();
    }

    ValueTaskSourceStatus IValueTaskSource<ReadResult>.GetStatus(short token) => _wait.GetStatus(token);

    void IValueTaskSource<ReadResult>.OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _wait.OnCompleted(continuation, state, token, flags & ~ValueTaskSourceOnCompletedFlags.UseSchedulingContext);

    ReadResult IValueTaskSource<ReadResult>.GetResult(short token)
    {
        _wait.GetResult(token);

        // This waits for a running callback, which would otherwise end the next wait.
        _cancellation.Dispose();
        return TryRead(out var result) ? result : throw new OperationCanceledException(_cancellation.Token);
    }

    private void Wake()
    {
        bool mustWake;
        lock (_gate) mustWake = TryEndWait();
        if (mustWake) _wait.SetResult(true);
    }

    /// <summary>True if the caller must run the reader, after it has left the lock.</summary>
    private bool TryEndWait()
    {
        var wasWaiting = _isWaiting;
        _isWaiting = false;
        return wasWaiting;
    }

    /// <returns>0 if there is nothing now, or nothing more will come.</returns>
    private unsafe int ReceiveInto(Span<byte> span)
    {
        try
        {
            while (true)
            {
                nint received;
                fixed (byte* bytes = span) received = SocketCalls.Receive(socket.SafeHandle, bytes, (nuint)span.Length, SocketCalls.DoNotWait);
                if (received > 0) return (int)received;
                var error = received == 0 ? 0 : Marshal.GetLastPInvokeError();
                if (error == Native.Interrupted) continue;
                if (error == Native.WouldBlock) return 0;
                Volatile.Write(ref _error, error);
                _buffer.End(error == 0 ? null : new IOException(Marshal.GetPInvokeErrorMessage(error)));
                return 0;
            }
        }
        catch (ObjectDisposedException)
        {
            _buffer.End();
            return 0;
        }
    }
}
