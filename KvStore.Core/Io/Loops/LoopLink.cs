using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using KvStore.Protocol.Links;

namespace KvStore.Core.Io.Loops;

/// <summary>
/// A connection that an event loop serves. The loop receives, and runs the reader of <see cref="Input"/> if that waits for nothing else. An idle link
/// holds no buffer.
/// </summary>
internal sealed class LoopLink : ILink, IWorkItem
{
    private readonly EventLoop _loop;
    private readonly Socket _socket;
    private readonly LoopSender _sender;
    private readonly LoopReceiver _receiver;
    private readonly ulong _number;

    // Only the loop changes these.
    private volatile bool _isEnding;

    /// <summary>
    /// The link has more to read, and is queued behind the others. It is queued only once, because a link with an entry for each event would get more and more
    /// of the loop's time.
    /// </summary>
    private bool _isDue;

    private int _isDisposed;

    /// <param name="loop">Serves the link from now on.</param>
    /// <param name="socket">A socket that is connected or connecting. The link owns it.</param>
    internal LoopLink(EventLoop loop, Socket socket)
    {
        (_loop, _socket, _sender, _receiver) = (loop, socket, new LoopSender(socket), new LoopReceiver(socket, () => loop.Post(this)));
        _number = loop.Register(socket.SafeHandle, this);
    }

    public PipeReader Input => _receiver;

    public long BytesSent => _sender.BytesSent;

    public bool TakesTurns => true;

    int ILink.EmptyReads => Receiver.EmptyReads;

    public EventLoop Loop => _loop;

    internal LoopReceiver Receiver => _receiver;

    internal bool HasPriority { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>Whether the other side sends nothing more, or the link is closed. Received bytes may still be unread.</summary>
    public bool HasEnded => _isEnding || Volatile.Read(ref _isDisposed) != 0;

    /// <exception cref="IOException">The connection failed.</exception>
    public static async Task<LoopLink> ConnectAsync(EventLoop loop, IPEndPoint remote, CancellationToken cancellation)
    {
        var socket = new Socket(remote.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true, Blocking = false };
        LoopLink? link = null;
        try
        {
            PeerPort.Bind(socket);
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

    void ILink.Prioritize(LinkPriority priority)
    {
        HasPriority = priority != LinkPriority.Normal;
        if (priority == LinkPriority.Urgent) _loop.MarkUrgent(_number);
    }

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
        if (Volatile.Read(ref _isDisposed) != 0) _receiver.End();
        Receive();
    }

    /// <summary>The first of the two halves to fail gets the errno. The other one gets only ENOTCONN or EPIPE.</summary>
    private IOException Failure =>
        new(Marshal.GetPInvokeErrorMessage(
            _sender.Error is 0 or SocketCalls.NotConnected or SocketCalls.BrokenPipe && _receiver.Error != 0 ? _receiver.Error : _sender.Error));

    private static unsafe void Begin(Socket socket, IPEndPoint remote)
    {
        var address = remote.Serialize();
        fixed (byte* bytes = address.Buffer.Span)
            if (SocketCalls.Connect(socket.SafeHandle, bytes, address.Size) == 0 || Marshal.GetLastPInvokeError() == SocketCalls.InProgress) return;
        throw new IOException(Marshal.GetLastPInvokeErrorMessage());
    }

    private void Receive()
    {
        if (!_receiver.Receive(_isEnding, HasPriority)) return;
        _isDue = true;
        _loop.Post(this);
    }
}
