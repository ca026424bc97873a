using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Daemon.Config;

/// <summary>
/// Opens the files that kvd and kvctl only read. <see cref="File.OpenRead"/> takes a shared flock and fails if it cannot have one,
/// so any user who may read a file could keep kvd from reading it.
/// </summary>
internal static class InputFile
{
    private const int ReadOnlyCloseOnExec = 0x80000;

    private const int NotPermitted = 1;
    private const int NotFound = 2;
    private const int Interrupted = 4;
    private const int AccessDenied = 13;
    private const int NotDirectory = 20;
    private const int IsDirectory = 21;

    /// <summary>Opens a file, a pipe or a device, and takes no lock. The message of an exception is the cause alone, without the path.</summary>
    /// <exception cref="FileNotFoundException">The file, or a directory on the way to it, does not exist.</exception>
    /// <exception cref="UnauthorizedAccessException">This process may not read it.</exception>
    /// <exception cref="IOException">Any other failure; for example, the path is a directory.</exception>
    public static FileStream OpenRead(string path, int bufferBytes = 4096)
    {
        if (path.Contains('\0')) throw Failure(NotFound, path);
        if (Directory.Exists(path)) throw Failure(IsDirectory, path);
        while (true)
        {
            var descriptor = Libc.Open(path, ReadOnlyCloseOnExec);
            if (descriptor >= 0)
                return new FileStream(new SafeFileHandle(descriptor, ownsHandle: true), FileAccess.Read, bufferBytes);
            if (Marshal.GetLastPInvokeError() is var errno and not Interrupted) throw Failure(errno, path);
        }
    }

    /// <summary>The lines of a small UTF-8 file of the system, such as those in /proc. Throws as <see cref="OpenRead"/> does.</summary>
    public static string[] ReadLines(string path)
    {
        using var reader = new StreamReader(OpenRead(path));
        var lines = new List<string>();
        while (reader.ReadLine() is { } line) lines.Add(line);
        return [.. lines];
    }

    /// <summary>The bytes of such a file.</summary>
    public static byte[] ReadBytes(string path)
    {
        using var file = OpenRead(path);
        using var bytes = new MemoryStream();
        file.CopyTo(bytes);
        return bytes.ToArray();
    }

    private static Exception Failure(int errno, string path) => errno switch
    {
        NotFound or NotDirectory => new FileNotFoundException(Marshal.GetPInvokeErrorMessage(errno), path),
        NotPermitted or AccessDenied => new UnauthorizedAccessException(Marshal.GetPInvokeErrorMessage(errno)),
        _ => new IOException(Marshal.GetPInvokeErrorMessage(errno), errno),
    };
}
