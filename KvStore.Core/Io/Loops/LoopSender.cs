using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace KvStore.Core.Io.Loops;

/// <summary>
/// The sending half of a <see cref="LoopLink"/>. The sending thread makes the system call. The loop sends the rest when the socket is writable again.
/// </summary>
internal sealed unsafe class LoopSender(Socket socket)
{
    /// <summary>The socket has not become writable since the last attempt.</summary>
    private const int Quiet = 0;

    /// <summary>A sender waits until the socket is writable.</summary>
    private const int Waiting = 1;

    /// <summary>The socket became writable while no sender waited.</summary>
    private const int Writable = 2;

    private int _state;
    private ReadOnlyMemory<byte> _rest;
    private TaskCompletionSource<bool>? _taken;
    private long _bytesSent;
    private int _error;

    public long BytesSent => Volatile.Read(ref _bytesSent);

    /// <summary>The errno that ended sending, or 0.</summary>
    public int Error => Volatile.Read(ref _error);

    /// <inheritdoc cref="KvStore.Protocol.Links.ILink.SendAsync"/>
    public ValueTask<bool> SendAsync(ReadOnlyMemory<byte> bytes)
    {
        _rest = bytes;
        if (TrySend()) return new ValueTask<bool>(Error == 0);

        // The loop may take over from here on. So this comes first.
        var taken = new TaskCompletionSource<bool>();
        _taken = taken;
        if (MustWait() || !Continue()) return new ValueTask<bool>(taken.Task);
        return new ValueTask<bool>(Error == 0);
    }

    /// <summary>The socket may be writable, or is closed.</summary>
    public void OnWritable()
    {
        if (Interlocked.Exchange(ref _state, Writable) == Waiting && Continue()) _taken!.SetResult(Error == 0);
    }

    /// <summary>Sends the rest. Returns false if the loop will continue.</summary>
    private bool Continue()
    {
        while (!TrySend())
            if (MustWait()) return false;
        return true;
    }

    /// <summary>Called after EAGAIN. The kernel then reports when the socket is writable, and may have done so already.</summary>
    private bool MustWait() => Interlocked.CompareExchange(ref _state, Waiting, Quiet) == Quiet;

    /// <summary>Returns false if the socket's buffer is full.</summary>
    private bool TrySend()
    {
        Volatile.Write(ref _state, Quiet);
        try
        {
            do
            {
                nint sent;
                fixed (byte* bytes = _rest.Span)
                    sent = SocketCalls.Send(socket.SafeHandle, bytes, (nuint)_rest.Length, SocketCalls.DoNotWait | SocketCalls.NoSignal);
                if (sent >= 0)
                {
                    Volatile.Write(ref _bytesSent, _bytesSent + sent);
                    _rest = _rest[(int)sent..];
                }
                else if (Marshal.GetLastPInvokeError() is var error and not Native.Interrupted)
                {
                    if (error == Native.WouldBlock) return false;
                    Volatile.Write(ref _error, error);
                    return true;
                }
            }
            while (!_rest.IsEmpty);
        }
        catch (ObjectDisposedException)
        {
            Volatile.Write(ref _error, SocketCalls.NotConnected);
        }

        return true;
    }
}
