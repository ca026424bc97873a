using System.Buffers.Binary;
using System.Runtime.InteropServices;

namespace KvStore.Core.Io.Loops;

/// <summary>The sockets that a thread waits for, and an eventfd by which other threads wake it. Events are edge-triggered (EPOLLET).</summary>
internal sealed unsafe class Epoll : IDisposable
{
    /// <summary>A loop iteration handles no more events, so that its replies leave soon. The kernel keeps the others, in their order.</summary>
    private const int MaxEvents = 64;

    private const ulong Bell = 0;

    /// <summary>struct epoll_event has no gap between its two fields on x64, and only there.</summary>
    private static readonly int s_numberOffset = RuntimeInformation.ProcessArchitecture == Architecture.X64 ? sizeof(uint) : sizeof(ulong);

    private static readonly int s_eventBytes = s_numberOffset + sizeof(ulong);

    private readonly FileDescriptor _epoll = Opened(SocketCalls.CreateEpoll(Native.CloseOnExec));
    private readonly FileDescriptor _bell = Opened(SocketCalls.CreateEvent(0, Native.CloseOnExec | SocketCalls.NonBlocking));
    private readonly byte[] _events = GC.AllocateArray<byte>(MaxEvents * s_eventBytes, pinned: true);

    public Epoll() => Add(_bell, Bell);

    /// <summary>Registers a socket until it is closed.</summary>
    /// <param name="descriptor">The socket's descriptor.</param>
    /// <param name="number">
    /// Identifies the socket in <see cref="Wait"/>, and is not 0. The descriptor cannot do that, because a closed one may soon be reused.
    /// </param>
    public void Add(SafeHandle descriptor, ulong number) =>
        Control(SocketCalls.AddToEpoll, descriptor, SocketCalls.CanRead | SocketCalls.CanWrite | SocketCalls.OtherSideEnded | SocketCalls.EachOnce, number);

    /// <summary>Registers another epoll set. Its events are ignored until <see cref="ArmNested"/>.</summary>
    public void AddNested(Epoll inner) => Control(SocketCalls.AddToEpoll, inner._epoll, SocketCalls.OneShot, Bell);

    /// <summary>While armed, a pending event of the inner set ends one <see cref="Wait"/> here. The event stays pending there.</summary>
    public void ArmNested(Epoll inner, bool isArmed) =>
        Control(SocketCalls.ModifyInEpoll, inner._epoll, SocketCalls.OneShot | (isArmed ? SocketCalls.CanRead : 0), Bell);

    /// <summary>Ends a <see cref="Wait"/>, or the next one. Any thread.</summary>
    public void Wake()
    {
        // The count is never read: each addition is an event, and 2^64 of them do not happen.
        var one = 1UL;
        _ = SocketCalls.Write(_bell, &one, sizeof(ulong));
    }

    /// <summary>Waits for events, or only looks for them. The result is valid until the next call.</summary>
    public Events Wait(bool untilOneComes)
    {
        fixed (byte* events = _events)
            return new Events(_events, Math.Max(0, SocketCalls.WaitForEvents(_epoll, events, MaxEvents, untilOneComes ? -1 : 0)));
    }

    public void Dispose()
    {
        _epoll.Dispose();
        _bell.Dispose();
    }

    private void Control(int operation, SafeHandle descriptor, uint events, ulong number)
    {
        var wanted = stackalloc byte[s_eventBytes];
        *(uint*)wanted = events;
        *(ulong*)(wanted + s_numberOffset) = number;
        if (SocketCalls.ControlEpoll(_epoll, operation, descriptor, wanted) != 0) throw Failed();
    }

    private static FileDescriptor Opened(int descriptor) => descriptor >= 0 ? new FileDescriptor(descriptor) : throw Failed();

    private static IOException Failed() => new($"epoll: {Marshal.GetLastPInvokeErrorMessage()}");

    /// <summary>What <see cref="Wait"/> has found.</summary>
    public readonly struct Events(byte[] bytes, int count)
    {
        public int Count => count;

        /// <summary>The number of the socket, or 0 for the eventfd.</summary>
        public ulong NumberOf(int position) => BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan((position * s_eventBytes) + s_numberOffset));

        public bool IsEnding(int position) =>
            (BinaryPrimitives.ReadUInt32LittleEndian(
                bytes.AsSpan(position * s_eventBytes)) & (SocketCalls.OtherSideEnded | SocketCalls.Broken | SocketCalls.BothSidesEnded)) != 0;
    }
}
