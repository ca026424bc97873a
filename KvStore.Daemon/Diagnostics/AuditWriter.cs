using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;

namespace KvStore.Daemon.Diagnostics;

/// <summary>
/// Writes the lines of the audit log on its own thread, because a blocked journal must not block the node. The logger
/// would mask keys that look like secrets, and would not say which lines it has dropped. Any thread.
/// </summary>
internal sealed class AuditWriter : IDisposable
{
    /// <summary>The most characters that wait.</summary>
    public const int MaxQueued = 8 << 20;

    /// <summary>The priority notice (sd-daemon(3)), which no other line of kvd has.</summary>
    private const string Priority = "<5>";

    private static readonly TimeSpan s_flushTimeout = TimeSpan.FromSeconds(2);

    [SuppressMessage("Usage", "CA2213", Justification = "It has no handle, and a blocked thread may still use it.")]
    private readonly BlockingCollection<string> _lines = [];
    private readonly Thread _thread;
    private long _queued;
    private long _failures;

    public AuditWriter(TextWriter output, bool forJournal)
    {
        _thread = new Thread(() => Drain(output, forJournal ? Priority : "")) { IsBackground = true, Name = "audit" };
        _thread.Start();
    }

    /// <summary>How many lines the output has refused, as a full disk does.</summary>
    public long Failures => Volatile.Read(ref _failures);

    /// <summary>Returns false if too much waits.</summary>
    public bool TryWrite(string line)
    {
        lock (_lines)
        {
            if (_lines.IsAddingCompleted || Volatile.Read(ref _queued) + line.Length > MaxQueued) return false;
            Interlocked.Add(ref _queued, line.Length);
            _lines.Add(line);
            return true;
        }
    }

    /// <summary>Waits briefly for the last lines.</summary>
    public void Dispose()
    {
        lock (_lines) _lines.CompleteAdding();
        _thread.Join(s_flushTimeout);
    }

    private void Drain(TextWriter output, string priority)
    {
        foreach (var line in _lines.GetConsumingEnumerable())
        {
            try
            {
                output.Write($"{priority}{line}\n");
            }
            catch (IOException)
            {
                Interlocked.Increment(ref _failures);
            }

            Interlocked.Add(ref _queued, -line.Length);
        }
    }
}
