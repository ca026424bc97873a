using KvStore.Daemon.Commands;
using KvStore.Daemon.Ctl;

namespace KvStore.Daemon;

internal static class Program
{
    private static int Main(string[] args) => ProcessStart.Run(args, Run);

    private static int Run(string[] args)
    {
        if (CtlMain.IsCalledByName()) return CtlMain.Run(args);
        return args is ["ctl", .. var rest] ? CtlMain.Run(rest) : DaemonCommands.Run(args);
    }
}
