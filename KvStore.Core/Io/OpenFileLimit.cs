namespace KvStore.Core.Io;

/// <summary>How many files and sockets this process may have open (RLIMIT_NOFILE).</summary>
internal static unsafe class OpenFileLimit
{
    private const int NumberOfOpenFiles = 7;

    /// <summary>More descriptors than the WAL and the engine write at a time, together with those that the WAL keeps open.</summary>
    private const ulong KeptForWriters = 256;

    /// <summary>
    /// Raises the soft limit to the hard one. Most systems start programs with a soft limit of 1,024, for the sake of select(2), which this process does
    /// not use.
    /// </summary>
    /// <returns>The limit that now holds.</returns>
    public static ulong Raise()
    {
        Native.ResourceLimit limit;
        if (Native.GetLimit(NumberOfOpenFiles, &limit) != 0) return 1024;
        var wanted = limit with { Soft = limit.Hard };
        return limit.Soft >= limit.Hard || Native.SetLimit(NumberOfOpenFiles, &wanted) != 0 ? limit.Soft : wanted.Soft;
    }

    /// <summary>
    /// Whether a new descriptor is one of the last that this process may have. These are reserved for writers, because a WAL that cannot open its next segment
    /// has to wait. So a reader or a listener closes such a descriptor at once.
    /// </summary>
    /// <param name="descriptor">The system gives the lowest number that is free. So a high one means that few are left.</param>
    public static bool IsNear(nint descriptor)
    {
        Native.ResourceLimit limit;
        return Native.GetLimit(NumberOfOpenFiles, &limit) == 0 && (ulong)descriptor >= limit.Soft - Math.Min(KeptForWriters, limit.Soft / 4);
    }
}
