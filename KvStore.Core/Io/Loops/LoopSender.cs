using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace KvStore.Core.Io.Loops;

/// <summary>
/// The sending half of a <see cref="LoopLink"/>. Whoever has something to send makes the system call. What the socket does not take at once, the loop sends when
/// there is room.
/// </summary>
internal sealed unsafe class LoopSender(Socket socket)
{
    /// <summary>The loop has heard nothing of room since the last look.</summary>
    private const int Quiet = 0;

    /// <summary>Somebody waits for room.</summary>
    private const int Waiting = 1;

    /// <summary>There is room, and nobody waited for it.</summary>
    private const int HasCapacity = 2;

    private int _state;
    private ReadOnlyMemory<byte> _rest;
    private TaskCompletionSource<bool>? _taken;
    private long _bytesSent;
    private int _error;

    public long BytesSent => Volatile.Read(ref _bytesSent);

    /// <summary>Why the socket takes nothing any more. 0 if it does.</summary>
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

    /// <summary>There may be room, or the socket is closed.</summary>
    public void OnWritable()
    {
        if (Interlocked.Exchange(ref _state, HasCapacity) == Waiting && Continue()) _taken!.SetResult(Error == 0);
    }

    /// <summary>Sends the rest. False if the loop will go on.</summary>
    private bool Continue()
    {
        while (!TrySend())
            if (MustWait()) return false;
        return true;
    }

    /// <summary>After the socket has refused something. Then the kernel tells when there is room, and may have done so already.</summary>
    private bool MustWait() => Interlocked.CompareExchange(ref _state, Waiting, Quiet) == Quiet;

    /// <summary>False if the socket has no room for the rest.</summary>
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
