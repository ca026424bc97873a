using KvStore.Core.WriteBack;

namespace KvStore.Core.Io;

/// <summary>
/// Tells one job when to call <see cref="IFile.WriteBack"/>. A saturated disk serves its writers in proportion to
/// their bytes in flight. So a job keeps up with the WAL only if its slices grow with the WAL's batches. One owner.
/// </summary>
internal sealed class WriteBackPace(WriteBackWindow window, IClock clock, BackgroundWrites writes, Func<double> weight)
{
    /// <summary>A job with more debt lets writes slow down, instead of delaying each sync further.</summary>
    private const double MaxWeight = 2;

    private long? _loggedBefore;

    /// <inheritdoc cref="WriteBackWindow.RoomBytes"/>
    public int RoomBytes => window.RoomBytes;

    /// <inheritdoc cref="WriteBackWindow.Add"/>
    public bool Add(int bytes)
    {
        writes.NoteWritten(bytes);
        return window.Add(bytes);
    }

    /// <summary>Begins the next slice.</summary>
    public void OnWrittenBack()
    {
        var logged = writes.LoggedBytes;
        var owedBytes = (logged - (_loggedBefore ?? logged)) * Math.Min(MaxWeight, weight());
        _loggedBefore = logged;
        window.OnWrittenBack(clock.BootTimeNs, (long)owedBytes);
    }
}
