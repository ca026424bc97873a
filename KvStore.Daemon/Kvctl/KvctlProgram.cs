using System.Runtime.InteropServices;
using KvStore.Daemon.Ctl;

// By default, the runtime first finds the directory of the executable and looks for the C library there.
[assembly: DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]

namespace KvStore.Daemon.Kvctl;

internal static class KvctlProgram
{
    private static int Main(string[] args) => ProcessStart.Run(args, CtlMain.Run);
}
