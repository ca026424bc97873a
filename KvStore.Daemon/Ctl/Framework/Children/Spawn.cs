using System.Runtime.InteropServices;
using static KvStore.Daemon.Ctl.Framework.Children.ProcessSyscalls;

namespace KvStore.Daemon.Ctl.Framework.Children;

/// <summary>A call of posix_spawnp(3) or execve(2). The runtime's own Process takes only text, and knows neither process groups nor signal masks.</summary>
/// <param name="Executable">A path, or a name to look for in PATH.</param>
/// <param name="Arguments">All of argv.</param>
/// <param name="Variables">The whole environment, as NAME=VALUE. It begins as <see cref="Config.ChildEnvironment"/>.</param>
internal sealed unsafe partial record Spawn(byte[] Executable, IReadOnlyList<byte[]> Arguments, IReadOnlyList<byte[]> Variables)
{
    private const string Libc = "libc.so.6";
    private const short SetGroup = 2, SetDefaults = 4, SetMask = 8;

    /// <summary>Room for either of the opaque structures, which have 336 and 80 bytes.</summary>
    private const int OpaqueWords = 128;

    /// <summary>
    /// kvctl ignores SIGPIPE, posix_spawn ignores the two signals that glibc reserves, and an ignored SIGCHLD would
    /// discard exit statuses. Any other signal that was ignored at the start stays so, as nohup and systemd expect.
    /// </summary>
    private static SignalSet UsualDefaults =>
        PipeSignal.WasIgnored ? SignalSet.Of(SigChld, 32, 33) : SignalSet.Of(SigPipe, SigChld, 32, 33);

    public SignalSet Blocked { get; init; }

    /// <summary>Further signals that get their default action, although this process ignores them.</summary>
    public SignalSet Defaults { get; init; }

    public bool HasOwnGroup { get; init; }

    /// <summary>Descriptors that the process gets although they are close-on-exec, each with its number there.</summary>
    public IReadOnlyList<(int Here, int There)> Descriptors { get; init; } = [];

    /// <returns>0, or the errno of the failure.</returns>
    public int Start(out int pid)
    {
        var attributes = stackalloc long[OpaqueWords];
        var actions = stackalloc long[OpaqueWords];
        var (arguments, variables) = (Allocate(Arguments), Allocate(Variables));
        _ = InitAttributes(attributes);
        _ = InitActions(actions);
        try
        {
            _ = SetFlags(attributes, (short)(SetDefaults | SetMask | (HasOwnGroup ? SetGroup : 0)));
            _ = SetDefaultSignals(attributes, new SignalSet(UsualDefaults.Bits | Defaults.Bits));
            var blocked = Blocked;
            _ = SetBlockedSignals(attributes, in blocked);
            pid = 0;
            foreach (var (here, there) in Descriptors)
                if (AddDuplicate(actions, here, there) is var error and not 0) return error;
            return Run(out pid, [.. Executable, 0], actions, attributes, arguments, variables);
        }
        finally
        {
            _ = DestroyActions(actions);
            foreach (var text in arguments.Concat(variables)) Marshal.FreeHGlobal(text);
        }
    }

    /// <summary>Replaces this process. <see cref="Executable"/> must be a path: execvp would hand a file that is no program to a shell.</summary>
    /// <returns>The errno of the failure.</returns>
    public int Replace()
    {
        var (arguments, variables) = (Allocate(Arguments), Allocate(Variables));
        var pipeHandler = SetHandler(SigPipe, PipeSignal.WasIgnored ? IgnoreHandler : DefaultHandler);
        var error = ExecuteDespiteOtherThreads(arguments, variables);
        _ = SetHandler(SigPipe, pipeHandler);
        foreach (var text in arguments.Concat(variables)) Marshal.FreeHGlobal(text);
        return error;
    }

    /// <summary>
    /// During execve, Linux refuses to start threads. If the thread pool tries, it throws, and the runtime would abort
    /// the process. So the failed thread waits until execve ends it.
    /// </summary>
    private int ExecuteDespiteOtherThreads(nint[] arguments, nint[] variables)
    {
        var executing = new Lock();
        AppDomain.CurrentDomain.UnhandledException += (_, _) => executing.EnterScope().Dispose();
        lock (executing)
        {
            _ = Execute([.. Executable, 0], arguments, variables);
            return Marshal.GetLastPInvokeError();
        }
    }

    /// <summary>Returns C strings, and the null pointer that ends their list.</summary>
    private static nint[] Allocate(IReadOnlyList<byte[]> strings)
    {
        var pointers = new nint[strings.Count + 1];
        for (var i = 0; i < strings.Count; i++)
        {
            byte[] text = [.. strings[i], 0];
            pointers[i] = Marshal.AllocHGlobal(text.Length);
            Marshal.Copy(text, 0, pointers[i], text.Length);
        }

        return pointers;
    }

    [LibraryImport(Libc, EntryPoint = "posix_spawnp")]
    private static partial int Run(out int pid, ReadOnlySpan<byte> program, void* actions, void* attributes, ReadOnlySpan<nint> argv, ReadOnlySpan<nint> envp);

    [LibraryImport(Libc, EntryPoint = "execve", SetLastError = true)]
    private static partial int Execute(ReadOnlySpan<byte> program, ReadOnlySpan<nint> argv, ReadOnlySpan<nint> envp);

    [LibraryImport(Libc, EntryPoint = "posix_spawnattr_init")]
    private static partial int InitAttributes(void* attributes);

    [LibraryImport(Libc, EntryPoint = "posix_spawnattr_setflags")]
    private static partial int SetFlags(void* attributes, short flags);

    [LibraryImport(Libc, EntryPoint = "posix_spawnattr_setsigdefault")]
    private static partial int SetDefaultSignals(void* attributes, in SignalSet signals);

    [LibraryImport(Libc, EntryPoint = "posix_spawnattr_setsigmask")]
    private static partial int SetBlockedSignals(void* attributes, in SignalSet signals);

    [LibraryImport(Libc, EntryPoint = "posix_spawn_file_actions_init")]
    private static partial int InitActions(void* actions);

    [LibraryImport(Libc, EntryPoint = "posix_spawn_file_actions_adddup2")]
    private static partial int AddDuplicate(void* actions, int descriptor, int target);

    [LibraryImport(Libc, EntryPoint = "posix_spawn_file_actions_destroy")]
    private static partial int DestroyActions(void* actions);
}
