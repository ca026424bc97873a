using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;

namespace KvStore.Protocol.Links;

/// <summary>
/// A link that needs no thread of the pool, on which the runtime completes its asynchronous socket calls. A thread of its
/// own receives, and runs the reader.
/// </summary>
internal sealed class ThreadLink : ILink
{
    /// <summary>The reader runs before the next bytes are received, so the pipe needs no limit.</summary>
    private static readonly PipeOptions s_inline = new(
        readerScheduler: PipeScheduler.Inline, writerScheduler: PipeScheduler.Inline, pauseWriterThreshold: 0,
        minimumSegmentSize: 16 << 10, useSynchronizationContext: false);

    private readonly Socket _socket;
    private readonly Pipe _received = new(s_inline);
    private long _bytesSent;

    /// <param name="socket">A connected socket, which the link then owns.</param>
    public ThreadLink(Socket socket)
    {
        _socket = socket;
        socket.Blocking = false;
        new Thread(Receive) { IsBackground = true, Name = "kvd-receive" }.UnsafeStart();
    }

    public PipeReader Input => _received.Reader;

    public long BytesSent => Volatile.Read(ref _bytesSent);

    public bool TakesTurns => false;

    public bool HasReceived { get; private set; }

    public static Task ConnectAsync(Socket socket, EndPoint to, CancellationToken cancellation) => OwnThreads.RunBlocking(() =>
    {
        try
        {
            using (cancellation.Register(socket.Dispose)) socket.Connect(to);
            return true;
        }
        catch (Exception) when (cancellation.IsCancellationRequested)
        {
            throw new OperationCanceledException(cancellation);
        }
    });

    /// <summary>The caller may be a receiving or timer thread. So another thread waits if the socket's buffer is full.</summary>
    public ValueTask<bool> SendAsync(ReadOnlyMemory<byte> bytes) => Send(bytes, mayWait: false) switch
    {
        null => new(false),
        { IsEmpty: true } => new(true),
        { } rest => new(OwnThreads.RunBlocking(() => Send(rest, mayWait: true) is not null)),
    };

    public void EndSending() => Shutdown(SocketShutdown.Send);

    /// <summary>The receiving thread wakes, and closes the socket.</summary>
    public void Dispose() => Shutdown(SocketShutdown.Both);

    /// <summary>Returns what is still to be sent, or null if the connection has ended.</summary>
    private ReadOnlyMemory<byte>? Send(ReadOnlyMemory<byte> bytes, bool mayWait)
    {
        try
        {
            do
            {
                if (mayWait) _socket.Poll(-1, SelectMode.SelectWrite);
                var sent = _socket.Send(bytes.Span, SocketFlags.None, out var error);
                if (error is not (SocketError.Success or SocketError.WouldBlock)) return null;
                Interlocked.Add(ref _bytesSent, sent);
                bytes = bytes[sent..];
            }
            while (mayWait && !bytes.IsEmpty);
            return bytes;
        }
        catch (Exception end) when (end is SocketException or ObjectDisposedException)
        {
            return null;
        }
    }

    private void Receive()
    {
        var writer = _received.Writer;
        try
        {
            while (true)
            {
                _socket.Poll(-1, SelectMode.SelectRead);
                var bytes = _socket.Receive(writer.GetSpan(), SocketFlags.None, out var error);
                if (error == SocketError.WouldBlock) continue;
                if (bytes == 0) break;
                HasReceived = true;
                writer.Advance(bytes);
                lock (OwnThreads.Turn)
                {
                    if (writer.FlushAsync().AsTask().Result.IsCompleted) break;
                }
            }
        }
        catch (SocketException)
        {
            // The reader sees the end of its input.
        }

        lock (OwnThreads.Turn) writer.Complete();
        Dispose();
        _socket.Dispose();
    }

    private void Shutdown(SocketShutdown direction)
    {
        try
        {
            _socket.Shutdown(direction);
        }
        catch (Exception end) when (end is SocketException or ObjectDisposedException)
        {
            // The connection has ended already.
        }
    }
}
