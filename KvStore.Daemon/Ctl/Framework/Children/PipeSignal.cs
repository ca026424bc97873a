using static KvStore.Daemon.Ctl.Framework.Children.ProcessSyscalls;

namespace KvStore.Daemon.Ctl.Framework.Children;

/// <summary>
/// Remembers whether this process was started with SIGPIPE ignored, as a service of systemd is, so that a command
/// inherits the same. The runtime overwrites that before Main, unless it is linked as Executable.props says.
/// </summary>
internal static class PipeSignal
{
    /// <summary>False if it is unknown, as in a build that is not native.</summary>
    public static bool WasIgnored { get; private set; }

    /// <summary>Makes a write to a closed pipe or socket an error. Call it before anything is written.</summary>
    public static void Ignore() => WasIgnored = SetHandler(SigPipe, IgnoreHandler) == IgnoreHandler
        && AppContext.TryGetSwitch("KvStore.RuntimeKeepsSigPipe", out var isKept) && isKept;
}
