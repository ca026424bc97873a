using System.Runtime.InteropServices;
using KvStore.Daemon.Commands;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Children;
using KvStore.Daemon.Ctl.Output;

namespace KvStore.Daemon;

internal static partial class Program
{
    /// <summary>Read by the runtime when the first socket is used; there is no other way to ask for it.</summary>
    private const string InlineCompletions = "DOTNET_SYSTEM_NET_SOCKETS_INLINE_COMPLETIONS";

    /// <summary>
    /// Where OpenSSL looks for authorities. The runtime reads them all before the first encrypted connection, which takes a tenth of a second. kvd needs none,
    /// because it compares keys.
    /// </summary>
    private static readonly string[] s_authorities = ["SSL_CERT_DIR", "SSL_CERT_FILE"];

    private static async Task<int> Main(string[] args)
    {
        StandardDescriptors.Reserve();
        if (Guard.IsCalled(args)) return Guard.Run(args);
        foreach (var variable in s_authorities) _ = SetVariable(variable, "/dev/null", overwrite: 1);
        var isCalledByName = CtlMain.IsCalledByName();
        if (!isCalledByName && args is not ["ctl", ..]) return DaemonCommands.Run(args);

        // An answer is handled on the thread that waits for sockets, without waking another one. Nothing there may block.
        Environment.SetEnvironmentVariable(InlineCompletions, "1");
        return await CtlMain.RunAsync(isCalledByName ? args : args[1..]);
    }

    /// <summary>What <see cref="Environment"/> sets is not seen by libraries that are not managed.</summary>
    [LibraryImport("libc.so.6", EntryPoint = "setenv", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int SetVariable(string name, string value, int overwrite);
}
