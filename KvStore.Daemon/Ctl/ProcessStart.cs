using System.Runtime.InteropServices;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Framework.Output;

namespace KvStore.Daemon.Ctl;

/// <summary>The first steps of both executables, kvd and kvctl.</summary>
internal static partial class ProcessStart
{
    /// <summary>
    /// Where OpenSSL looks for authorities. The runtime reads them all before the first encrypted connection, which takes a tenth of a second. kvd needs none,
    /// because it compares keys.
    /// </summary>
    private static readonly string[] s_authorities = ["SSL_CERT_DIR", "SSL_CERT_FILE"];

    /// <summary>Prepares the process and calls <paramref name="main"/>, unless the process was started as a <see cref="Guard"/>.</summary>
    /// <returns>The exit status.</returns>
    public static int Run(string[] args, Func<string[], int> main)
    {
        PipeSignal.Ignore();

        // If the parent has left SIGCHLD ignored, the runtime never learns that age, git or rclone has ended.
        _ = ProcessSyscalls.SetHandler(ProcessSyscalls.SigChld, ProcessSyscalls.DefaultHandler);
        StandardDescriptors.Reserve();
        ChildEnvironment.Capture();
        if (Guard.IsCalled(args)) return Guard.Run(args);
        foreach (var variable in s_authorities) _ = SetVariable(variable, "/dev/null", overwrite: 1);
        return main(args);
    }

    /// <summary>What <see cref="Environment"/> sets is not seen by libraries that are not managed.</summary>
    [LibraryImport("libc.so.6", EntryPoint = "setenv", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int SetVariable(string name, string value, int overwrite);
}
