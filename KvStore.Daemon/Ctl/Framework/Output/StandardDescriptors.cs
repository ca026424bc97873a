using KvStore.Daemon.Config;

namespace KvStore.Daemon.Ctl.Framework.Output;

/// <summary>
/// A process may be started with descriptor 0, 1 or 2 closed. The next file that it opens then gets that number: input would be read from /dev/urandom,
/// and output would be written into a socket or a data file.
/// </summary>
internal static class StandardDescriptors
{
    private const int GetFlags = 1;
    private const int CloseOnExec = 1;
    private const int ReadWrite = 2;

    private static readonly bool[] s_wasClosed = new bool[3];

    /// <summary>Notes which were closed at the start, and puts /dev/null into those that are still free. Call it before anything is opened.</summary>
    public static void Reserve()
    {
        for (var descriptor = 0; descriptor < s_wasClosed.Length; descriptor++)
        {
            // A descriptor with this flag cannot have been inherited: the runtime has opened it before Main.
            var flags = Libc.FileControl(descriptor, GetFlags, 0);
            s_wasClosed[descriptor] = flags < 0 || (flags & CloseOnExec) != 0;

            // open(2) returns the lowest free number, which is this one.
            if (flags < 0) _ = Libc.Open("/dev/null", ReadWrite);
        }
    }

    public static bool WasClosed(int descriptor) => s_wasClosed[descriptor];

    /// <summary>The descriptor; or -1, on which every call fails, if it was closed at the start.</summary>
    public static int OrInvalid(int descriptor) => WasClosed(descriptor) ? -1 : descriptor;
}
