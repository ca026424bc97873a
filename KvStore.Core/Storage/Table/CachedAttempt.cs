namespace KvStore.Core.Storage.Table;

/// <summary>Runs a read that must not wait for the disk. It ends at the first block that is not in memory.</summary>
/// <remarks>The rule belongs to the thread, so no cursor or lookup of the read can overlook it.</remarks>
internal static class CachedAttempt
{
    [ThreadStatic]
    private static bool t_isRunning;

    [ThreadStatic]
    private static int? t_bytesLeft;

    /// <summary>Whether this thread is within <see cref="TryRun"/>.</summary>
    public static bool IsRunning => t_isRunning;

    /// <summary>Whether the attempt has a limit.</summary>
    public static bool IsLimited => t_bytesLeft is not null;

    /// <summary>Returns false if the read needs the disk, or exceeds its limit.</summary>
    /// <param name="read">It must let a <see cref="ColdReadException"/> pass, and be able to begin again.</param>
    /// <param name="maxBytes">What it may <see cref="Spend"/>, on a thread that serves many requests.</param>
    public static bool TryRun(Action read, int? maxBytes = null)
    {
        var outer = (t_isRunning, t_bytesLeft);
        (t_isRunning, t_bytesLeft) = (true, maxBytes);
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
            (t_isRunning, t_bytesLeft) = outer;
        }
    }

    /// <summary>Announces work that takes as long as a copy of so many bytes into a reply.</summary>
    /// <exception cref="ColdReadException">It exceeds the attempt's limit.</exception>
    public static void Spend(long bytes)
    {
        if (t_bytesLeft is not { } left) return;
        t_bytesLeft = bytes <= left ? left - (int)bytes : throw new ColdReadException();
    }
}

/// <summary>Ends a <see cref="CachedAttempt"/>.</summary>
internal sealed class ColdReadException : Exception;
