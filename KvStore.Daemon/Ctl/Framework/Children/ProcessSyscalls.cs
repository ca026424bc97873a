using System.Runtime.InteropServices;

namespace KvStore.Daemon.Ctl.Framework.Children;

/// <summary>The system calls for processes and signals. The numbers are those of x86-64 and arm64, which agree.</summary>
internal static unsafe partial class ProcessSyscalls
{
    public const int SigHup = 1, SigInt = 2, SigQuit = 3, SigKill = 9, SigUsr1 = 10, SigUsr2 = 12, SigPipe = 13, SigAlrm = 14, SigTerm = 15;
    public const int SigChld = 17, SigCont = 18, SigTstp = 20, SigTtin = 21, SigTtou = 22;

    public const nint DefaultHandler = 0, IgnoreHandler = 1;

    public const int NotPermitted = 1, NoSuchFile = 2, InterruptedCall = 4, BadFormat = 8, AccessDenied = 13;

    public const int CloseOnExec = 0x80000, NonBlocking = 0x800, NoHang = 1, BootClock = 7;

    /// <summary>The options of waitpid that also report a child that has stopped or continued.</summary>
    public const int StopsAndContinues = 2 | 8;

    private const string Libc = "libc.so.6";
    private const int SetChildSubreaper = 36;

    /// <summary>Nanoseconds since boot. Unlike the runtime's clocks, this one counts the time of a suspend.</summary>
    public static long BootTimeNs()
    {
        var time = stackalloc long[2];
        _ = GetTime(BootClock, time);
        return (time[0] * 1_000_000_000) + time[1];
    }

    /// <summary>Makes orphaned descendants children of this process, so that none escapes by forking twice or by starting a session.</summary>
    public static void BecomeSubreaper() => _ = ProcessControl(SetChildSubreaper, 1, 0, 0, 0);

    /// <exception cref="IOException">The call that returned <paramref name="result"/> has failed.</exception>
    public static int Checked(int result) =>
        result >= 0 ? result : throw new IOException($"cannot start the command: {Marshal.GetLastPInvokeErrorMessage()}");

    public static bool Exists(int pid) => Kill(pid, 0) == 0 || Marshal.GetLastPInvokeError() == NotPermitted;

    [LibraryImport(Libc, EntryPoint = "kill", SetLastError = true)]
    public static partial int Kill(int pid, int signal);

    [LibraryImport(Libc, EntryPoint = "raise")]
    public static partial int Raise(int signal);

    [LibraryImport(Libc, EntryPoint = "signal")]
    public static partial nint SetHandler(int signal, nint handler);

    [LibraryImport(Libc, EntryPoint = "sigaction")]
    public static partial int ExchangeAction(int signal, long* action, long* old);

    [LibraryImport(Libc, EntryPoint = "pthread_sigmask")]
    public static partial int SetThreadMask(int how, in SignalSet signals, out SignalSet old);

    [LibraryImport(Libc, EntryPoint = "waitpid", SetLastError = true)]
    public static partial int Wait(int pid, out int status, int options);

    [LibraryImport(Libc, EntryPoint = "setsid")]
    public static partial int StartSession();

    [LibraryImport(Libc, EntryPoint = "prctl")]
    public static partial int ProcessControl(int option, nint second, nint third, nint fourth, nint fifth);

    [LibraryImport(Libc, EntryPoint = "access", SetLastError = true)]
    public static partial int Access(ReadOnlySpan<byte> path, int mode);

    [LibraryImport(Libc, EntryPoint = "pipe2", SetLastError = true)]
    public static partial int Pipe(int* ends, int flags);

    [LibraryImport(Libc, EntryPoint = "socketpair", SetLastError = true)]
    public static partial int SocketPair(int domain, int type, int protocol, int* ends);

    [LibraryImport(Libc, EntryPoint = "send", SetLastError = true)]
    public static partial nint Send(SafeHandle socket, void* bytes, nint count, int flags);

    [LibraryImport(Libc, EntryPoint = "recv", SetLastError = true)]
    public static partial nint Receive(SafeHandle socket, void* bytes, nint count, int flags);

    [LibraryImport(Libc, EntryPoint = "read")]
    public static partial nint Read(int descriptor, void* bytes, nint count);

    [LibraryImport(Libc, EntryPoint = "signalfd", SetLastError = true)]
    public static partial int OpenSignals(int descriptor, in SignalSet signals, int flags);

    [LibraryImport(Libc, EntryPoint = "timerfd_create", SetLastError = true)]
    public static partial int OpenTimer(int clock, int flags);

    [LibraryImport(Libc, EntryPoint = "timerfd_settime", SetLastError = true)]
    public static partial int SetTimer(int descriptor, int flags, long* intervalAndTime, long* old);

    [LibraryImport(Libc, EntryPoint = "clock_gettime")]
    private static partial int GetTime(int clock, long* time);

    /// <summary>A sigset_t. Linux uses only its first 64 bits.</summary>
    [StructLayout(LayoutKind.Sequential, Size = 128)]
    internal readonly record struct SignalSet(ulong Bits)
    {
        public static SignalSet Of(params int[] signals) => new(signals.Aggregate(0UL, (bits, signal) => bits | (1UL << (signal - 1))));
    }
}
