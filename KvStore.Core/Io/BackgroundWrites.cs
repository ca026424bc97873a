using KvStore.Core.WriteBack;

namespace KvStore.Core.Io;

/// <summary>Divides a node's disk between its WAL and the jobs that write tables. Any thread.</summary>
internal sealed class BackgroundWrites(IClock clock)
{
    /// <summary>The slice of a writer that is never urgent.</summary>
    public const int MinSliceBytes = WriteBackWindow.MinBytes;

    private readonly WriteBackTarget _target = new();
    private long _loggedBytes;
    private long _writtenBytes;

    /// <summary>What all jobs have written so far, also to tables that are not complete.</summary>
    public long WrittenBytes => Volatile.Read(ref _writtenBytes);

    public long LoggedBytes => Volatile.Read(ref _loggedBytes);

    public void NoteWritten(int bytes) => Interlocked.Add(ref _writtenBytes, bytes);

    /// <summary>The WAL has written a batch.</summary>
    public void NoteLogged(long bytes) => Interlocked.Add(ref _loggedBytes, bytes);

    /// <summary>Returns the pace for one job.</summary>
    /// <param name="weight">How many bytes the job must write for each byte of the WAL, given its present debt.</param>
    public WriteBackPace NewPace(Func<double> weight) => new(new WriteBackWindow(_target), clock, this, weight);
}
