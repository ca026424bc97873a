using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using KvStore.Protocol.Links;

namespace KvStore.Core.Io.Loops;

/// <summary>
/// A connection that an event loop serves. The loop receives, and runs the reader of <see cref="Input"/> if that waits for nothing else. An idle link mostly
/// holds no buffer.
/// </summary>
public sealed class LoopLink : ILink, IWorkItem
{
    /// <summary>After so many bytes, the loop serves others first.</summary>
    private const int BytesInARow = 32 << 10;

    private const int MinBuffer = 4 << 10;

    /// <summary>So much is received before the reader looks at it. A frame may be larger, because bytes that the reader has examined do not count.</summary>
    private const int PauseBytes = 16 << 10;

    private static readonly PipeOptions s_options = new(
        readerScheduler: PipeScheduler.Inline, writerScheduler: PipeScheduler.Inline, pauseWriterThreshold: PauseBytes, resumeWriterThreshold: PauseBytes / 2,
        minimumSegmentSize: MinBuffer, useSynchronizationContext: false);

    private readonly EventLoop _loop;
    private readonly Socket _socket;
    private readonly LoopSender _sender;
    private readonly Pipe _pipe = new(s_options);
    private readonly ulong _number;

    // Only the loop changes these.
    private volatile bool _isEnding;
    private bool _isDone;

    /// <summary>
    /// The link has more to read, and is queued behind the others. It is queued only once, because a link with an entry for each event would get more and more
    /// of the loop's time.
    /// </summary>
    private bool _isDue;
    private int _bufferBytes = MinBuffer;

    /// <summary>Receiving is paused until the reader catches up.</summary>
    private volatile bool _isPaused;

    private volatile bool _hasReader = true;
    private int _error;
    private int _isDisposed;

    /// <param name="loop">Serves the link from now on.</param>
    /// <param name="socket">A socket that is connected or connecting. The link owns it.</param>
    internal LoopLink(EventLoop loop, Socket socket)
    {
        (_loop, _socket, _sender) = (loop, socket, new LoopSender(socket));
        _number = loop.Register(socket.SafeHandle, this);
    }

    public PipeReader Input => _pipe.Reader;

    public long BytesSent => _sender.BytesSent;

    public bool TakesTurns => true;

    public EventLoop Loop => _loop;

    /// <summary>Whether the other side sends nothing more, or the link is closed. Received bytes may still be unread.</summary>
    public bool HasEnded => _isEnding || Volatile.Read(ref _isDisposed) != 0;

    /// <exception cref="IOException">The connection failed.</exception>
    public static async Task<LoopLink> ConnectAsync(EventLoop loop, IPEndPoint remote, CancellationToken cancellation)
    {
        var socket = new Socket(remote.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true, Blocking = false };
        LoopLink? link = null;
        try
        {
            Begin(socket, remote);
            link = new LoopLink(loop, socket);
            await using var givingUp = cancellation.Register(link.Dispose).ConfigureAwait(false);

            // A connecting socket is not writable. So an empty send completes when the connection is established or refused.
            if (await link._sender.SendAsync(default).ConfigureAwait(false)) return link;
            cancellation.ThrowIfCancellationRequested();
            throw link.Failure;
        }
        catch
        {
            link?.Dispose();
            socket.Dispose();
            throw;
        }
    }

    public ValueTask<bool> SendAsync(ReadOnlyMemory<byte> bytes) => _sender.SendAsync(bytes);

    public void EndSending()
    {
        // What was sent has left.
    }

    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0) return;
        _loop.Forget(_number);
        _socket.Dispose();

        // A blocked sender learns that the socket is closed. The receiving half belongs to the loop.
        _sender.OnWritable();
        _loop.Post(this);
    }

    /// <summary>Handles that the socket is readable, writable or closed by the peer. Only the loop calls this.</summary>
    /// <param name="isEnding">The other side sends nothing more, or the connection is broken.</param>
    internal void OnReady(bool isEnding)
    {
        if (isEnding) _isEnding = true;
        if (!_isDue) Receive();
        _sender.OnWritable();
    }

    /// <summary>Runs when the reader has caught up, the link has yielded to others, or the link was closed.</summary>
    void IWorkItem.Execute()
    {
        _isDue = false;
        if (Volatile.Read(ref _isDisposed) != 0) End(null);
        Receive();
    }

    /// <summary>The first of the two halves to fail gets the errno. The other one gets only ENOTCONN or EPIPE.</summary>
    private IOException Failure =>
        new(Marshal.GetPInvokeErrorMessage(_sender.Error is 0 or SocketCalls.NotConnected or SocketCalls.BrokenPipe && _error != 0 ? _error : _sender.Error));

    private static unsafe void Begin(Socket socket, IPEndPoint remote)
    {
        var address = remote.Serialize();
        fixed (byte* bytes = address.Buffer.Span)
            if (SocketCalls.Connect(socket.SafeHandle, bytes, address.Size) == 0 || Marshal.GetLastPInvokeError() == SocketCalls.InProgress) return;
        throw new IOException(Marshal.GetLastPInvokeErrorMessage());
    }

    private void Receive()
    {
        for (var left = BytesInARow; !_isPaused && !_isDone;)
        {
            if (!_hasReader)
            {
                End(null);
                return;
            }

            if (left <= 0)
            {
                _isDue = true;
                _loop.Post(this);
                return;
            }

            var buffer = _pipe.Writer.GetMemory(_bufferBytes);
            var received = ReceiveInto(buffer.Span);
            if (received <= 0) return;
            left -= received;
            HandOver(received);

            // Further bytes raise a new event. An end of stream that came with these bytes does not.
            if (received < buffer.Length && !_isEnding)
            {
                _bufferBytes = MinBuffer;
                return;
            }

            _bufferBytes = Math.Min(2 * _bufferBytes, BytesInARow);
        }
    }

    /// <returns>0 if there is nothing now, or nothing more will come.</returns>
    private unsafe int ReceiveInto(Span<byte> buffer)
    {
        try
        {
            while (true)
            {
                nint received;
                fixed (byte* bytes = buffer) received = SocketCalls.Receive(_socket.SafeHandle, bytes, (nuint)buffer.Length, SocketCalls.DoNotWait);
                if (received > 0) return (int)received;
                var error = received == 0 ? 0 : Marshal.GetLastPInvokeError();
                if (error == Native.Interrupted) continue;
                if (error == Native.WouldBlock) return 0;
                _error = error;
                End(error == 0 ? null : new IOException(Marshal.GetPInvokeErrorMessage(error)));
                return 0;
            }
        }
        catch (ObjectDisposedException)
        {
            End(null);
            return 0;
        }
    }

    /// <summary>Runs the reader, if it waits. If it does not, and enough is buffered, receiving pauses until it reads on.</summary>
    private void HandOver(int bytes)
    {
        _pipe.Writer.Advance(bytes);
        _isPaused = true;
        var handingOver = HandOverAsync();
        if (!handingOver.IsCompleted) _ = ReadOnAsync(handingOver);
    }

    private async ValueTask HandOverAsync()
    {
        if ((await _pipe.Writer.FlushAsync().ConfigureAwait(false)).IsCompleted) _hasReader = false;
        _isPaused = false;
    }

    private async Task ReadOnAsync(ValueTask handingOver)
    {
        await handingOver.ConfigureAwait(false);
        _loop.Post(this);
    }

    private void End(Exception? cause)
    {
        _isDone = true;
        _pipe.Writer.Complete(cause);
    }
}
