using KvStore.Daemon.Ctl;

namespace KvStore.Daemon.Kvctl;

internal static class Program
{
    private static int Main(string[] args) => ProcessStart.Run(args, CtlMain.Run);
}
