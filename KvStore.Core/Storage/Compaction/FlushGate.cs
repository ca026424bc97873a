using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Storage.Compaction;

/// <summary>
/// Keeps the tables behind the WAL. A leader applies entries before its own WAL has synced them. If a flush stored
/// their effects first, a crash would leave a state without the log, term and vote that lead to it. Any thread.
/// </summary>
/// <param name="wake">Continues a flush that has not passed.</param>
internal sealed class FlushGate(Action wake)
{
    private readonly object _monitor = new();
    private Lsn _required;
    private Lsn _durable;
    private Lsn? _awaited;
    private Exception? _failure;

    /// <summary>The WAL has everything that was applied so far when it is durable up to here.</summary>
    public Lsn Required
    {
        get
        {
            lock (_monitor) return _required;
        }
    }

    /// <summary>Announces an unsynced entry before it is applied.</summary>
    public void Require(Lsn through)
    {
        lock (_monitor)
            if (through > _required) _required = through;
    }

    /// <summary>Whether the WAL is durable up to a position. If not, the flush is woken when it is.</summary>
    public bool TryPass(Lsn position)
    {
        lock (_monitor)
        {
            _awaited = position <= _durable ? null : position;
            return _awaited is null;
        }
    }

    /// <summary>Blocks until the WAL is durable up to a position.</summary>
    /// <exception cref="WalFailedException">It never will be.</exception>
    public void Wait(Lsn position)
    {
        lock (_monitor)
        {
            while (!TryPass(position))
            {
                if (_failure is not null) throw new WalFailedException(_failure);
                Monitor.Wait(_monitor);
            }
        }
    }

    public void OnDurable(Lsn through)
    {
        lock (_monitor)
        {
            _durable = through;
            if (_awaited is not { } awaited || !TryPass(awaited)) return;
            Monitor.PulseAll(_monitor);
        }

        wake();
    }

    public void OnWalFailed(Exception cause)
    {
        lock (_monitor)
        {
            _failure = cause;
            Monitor.PulseAll(_monitor);
        }
    }
}
