using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Daemon.Ctl.Framework.Children;

internal enum GuardMessageKind : long
{
    /// <summary>The other side has closed the channel, or has died.</summary>
    Closed,

    /// <summary>To the guard: send this signal to the command.</summary>
    Signal,

    /// <summary>To the guard: send SIGTERM to the command and all its descendants.</summary>
    Terminate,

    /// <summary>To the guard: leave descendants alone that have started a session.</summary>
    SpareDaemons,

    /// <summary>To the guard: kill them all at this boot time, in nanoseconds.</summary>
    Deadline,

    /// <summary>To the guard: after a signal that asks for a stop, give descendants so many nanoseconds.</summary>
    StopTimeout,

    /// <summary>From the guard: all have ended, the command with this wait status.</summary>
    Ended,

    /// <summary>As <see cref="Ended"/>, but the command ended by itself, and left processes running that had to be terminated.</summary>
    EndedEarly,

    /// <summary>From the guard: the deadline passed before the command ended.</summary>
    Expired,

    /// <summary>From the guard: the command could not be started, with this errno.</summary>
    NotStarted,

    /// <summary>From the guard, on a terminal: the command, which has this pid, has stopped.</summary>
    Stopped,

    /// <summary>From the guard: the command's process exists, and has this pid.</summary>
    CommandStarted,

    /// <summary>From the guard: the command's own process has ended. Its descendants may still run.</summary>
    CommandEnded,

    /// <summary>From the guard: descendants have outlived the command for too long, and get SIGKILL.</summary>
    KillingDescendants,
}

[StructLayout(LayoutKind.Sequential)]
internal readonly record struct GuardMessage(GuardMessageKind Kind, long Value = 0)
{
    /// <summary>Whether the guard sends nothing after it.</summary>
    public bool IsLast => Kind is GuardMessageKind.Closed or GuardMessageKind.Ended or GuardMessageKind.EndedEarly
        or GuardMessageKind.Expired or GuardMessageKind.NotStarted;
}

/// <summary>One end of the socket pair between kvctl and its <see cref="Guard"/>. The kernel closes it when its process dies.</summary>
internal sealed unsafe class GuardChannel(int descriptor) : IDisposable
{
    private const int Unix = 1, SequencedPackets = 5, DoNotWait = 0x40, NoSignal = 0x4000, WouldBlock = 11, ConnectionReset = 104;

    private readonly SafeFileHandle _socket = new(descriptor, ownsHandle: true);

    public int Descriptor => descriptor;

    /// <exception cref="IOException">No descriptors are left.</exception>
    public static (GuardChannel, GuardChannel) Pair()
    {
        var ends = stackalloc int[2];
        ProcessSyscalls.Checked(ProcessSyscalls.SocketPair(Unix, SequencedPackets | ProcessSyscalls.CloseOnExec, 0, ends));
        return (new GuardChannel(ends[0]), new GuardChannel(ends[1]));
    }

    /// <summary>Never blocks. A message is dropped if either end is closed.</summary>
    public void Send(GuardMessage message)
    {
        try
        {
            _ = ProcessSyscalls.Send(_socket, &message, sizeof(GuardMessage), DoNotWait | NoSignal);
        }
        catch (ObjectDisposedException)
        {
            // A signal has arrived just as the command ended.
        }
    }

    /// <returns>Null if no message has arrived and <paramref name="waits"/> is false.</returns>
    public GuardMessage? Receive(bool waits)
    {
        while (true)
        {
            GuardMessage message;
            var count = ProcessSyscalls.Receive(_socket, &message, sizeof(GuardMessage), waits ? 0 : DoNotWait);
            if (count == sizeof(GuardMessage)) return message;
            var error = count < 0 ? Marshal.GetLastPInvokeError() : 0;
            if (error == WouldBlock) return null;

            // A peer that exits with unread messages causes one reset, which is reported ahead of the last message that it sent.
            if (error is not (ProcessSyscalls.InterruptedCall or ConnectionReset)) return new GuardMessage(GuardMessageKind.Closed);
        }
    }

    public void Dispose() => _socket.Dispose();
}
