using System.Runtime.InteropServices;

namespace KvStore.Core.Io.Loops;

/// <summary>
/// The system calls of <see cref="EventLoop"/>. The runtime's own would hand every event to another thread. For 64-bit Linux with glibc. None of them may get
/// SuppressGCTransition: a loop that sleeps would hold up the collector, and with it the process.
/// </summary>
internal static unsafe partial class SocketCalls
{
    public const uint CanRead = 1; // EPOLLIN
    public const uint CanWrite = 4; // EPOLLOUT
    public const uint Broken = 8; // EPOLLERR
    public const uint BothSidesEnded = 0x10; // EPOLLHUP
    public const uint OtherSideEnded = 0x2000; // EPOLLRDHUP
    public const uint EachOnce = 1u << 31; // EPOLLET
    public const uint OneShot = 1u << 30; // EPOLLONESHOT

    public const int AddToEpoll = 1; // EPOLL_CTL_ADD
    public const int ModifyInEpoll = 3; // EPOLL_CTL_MOD
    public const int NonBlocking = 0x800; // EFD_NONBLOCK
    public const int DoNotWait = 0x40; // MSG_DONTWAIT
    public const int NoSignal = 0x4000; // MSG_NOSIGNAL

    public const int BrokenPipe = 32; // EPIPE
    public const int NotConnected = 107; // ENOTCONN
    public const int InProgress = 115; // EINPROGRESS

    private const string LibC = "libc.so.6";

    [LibraryImport(LibC, EntryPoint = "epoll_create1", SetLastError = true)]
    public static partial int CreateEpoll(int flags);

    [LibraryImport(LibC, EntryPoint = "epoll_ctl", SetLastError = true)]
    public static partial int ControlEpoll(FileDescriptor epoll, int operation, SafeHandle descriptor, byte* wanted);

    [LibraryImport(LibC, EntryPoint = "epoll_wait")]
    public static partial int WaitForEvents(FileDescriptor epoll, byte* events, int count, int timeoutMs);

    [LibraryImport(LibC, EntryPoint = "eventfd", SetLastError = true)]
    public static partial int CreateEvent(uint count, int flags);

    [LibraryImport(LibC, EntryPoint = "timerfd_create", SetLastError = true)]
    public static partial int CreateTimer(int clock, int flags);

    [LibraryImport(LibC, EntryPoint = "timerfd_settime", SetLastError = true)]
    public static partial int SetTimer(FileDescriptor timer, int flags, Native.TimeSpec* intervalAndDelay, Native.TimeSpec* previous);

    [LibraryImport(LibC, EntryPoint = "write")]
    public static partial nint Write(FileDescriptor file, void* bytes, nuint count);

    [LibraryImport(LibC, EntryPoint = "connect", SetLastError = true)]
    public static partial int Connect(SafeHandle socket, byte* address, int length);

    [LibraryImport(LibC, EntryPoint = "recv", SetLastError = true)]
    public static partial nint Receive(SafeHandle socket, byte* bytes, nuint count, int flags);

    [LibraryImport(LibC, EntryPoint = "send", SetLastError = true)]
    public static partial nint Send(SafeHandle socket, byte* bytes, nuint count, int flags);
}
