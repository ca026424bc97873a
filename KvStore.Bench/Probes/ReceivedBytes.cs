using System.Runtime.InteropServices;

namespace KvStore.Bench.Probes;

/// <summary>Counts what this process receives over TCP from now on, whichever library owns the sockets.</summary>
internal sealed partial class ReceivedBytes
{
    private const int Tcp = 6;
    private const int TcpInfo = 11;

    /// <summary>The place of `tcpi_bytes_received` in `tcp_info`, in words of 64 bits.</summary>
    private const int Place = 16;

    private readonly Dictionary<int, long> _before = Descriptors.ToDictionary(static each => each, Of);

    /// <summary>Connections that have been closed do not count.</summary>
    public long Count => Descriptors.Sum(each => Math.Max(0, Of(each) - _before.GetValueOrDefault(each)));

    private static IEnumerable<int> Descriptors =>
        Directory.GetFileSystemEntries("/proc/self/fd").Select(static path => int.Parse(Path.GetFileName(path)));

    private static unsafe long Of(int descriptor)
    {
        long* info = stackalloc long[Place + 1];
        int length = (Place + 1) * sizeof(long);
        return GetOption(descriptor, Tcp, TcpInfo, info, ref length) == 0 ? info[Place] : 0;
    }

    [LibraryImport("libc", EntryPoint = "getsockopt")]
    private static unsafe partial int GetOption(int socket, int level, int name, long* value, ref int length);
}
