namespace KvStore.Core.WriteBack;

/// <summary>The errors of sync_file_range(2). No durability depends on that call.</summary>
internal static class WriteBackErrors
{
    private const int NotPermitted = 1;
    private const int InvalidArgument = 22;
    private const int NoFile = 29;
    private const int NoSuchCall = 38;
    private const int NotSupported = 95;

    /// <summary>Whether the kernel, a sandbox or the file does not offer the call.</summary>
    public static bool IsUnsupported(int errno) =>
        errno is NotPermitted or InvalidArgument or NoFile or NoSuchCall or NotSupported;
}
