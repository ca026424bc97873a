namespace KvStore.Core.Storage.Table;

/// <summary>Runs a read that must not wait for the disk. It ends at the first block that is not in memory.</summary>
/// <remarks>The rule belongs to the thread, so no cursor or lookup of the read can overlook it.</remarks>
internal static class CachedAttempt
{
    [ThreadStatic]
    private static bool t_isRunning;

    /// <summary>Whether this thread is within <see cref="TryRun"/>.</summary>
    public static bool IsRunning => t_isRunning;

    /// <summary>Returns false if the read needs the disk.</summary>
    /// <param name="read">It must let a <see cref="ColdReadException"/> pass, and be able to begin again.</param>
    public static bool TryRun(Action read)
    {
        var wasRunning = t_isRunning;
        t_isRunning = true;
        try
        {
            read();
            return true;
        }
        catch (ColdReadException)
        {
            return false;
        }
        finally
        {
            t_isRunning = wasRunning;
        }
    }
}

/// <summary>Ends a <see cref="CachedAttempt"/>.</summary>
internal sealed class ColdReadException : Exception;
