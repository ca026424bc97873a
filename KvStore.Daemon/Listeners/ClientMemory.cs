using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// What clients take of a node's memory: requests until they are answered, answers until they are read, frames until they are complete. Every
/// connection has a little of its own. What it takes beyond comes from a part that the hosts share.
/// </summary>
internal sealed class ClientMemory(long sharedBytes = ClientMemory.SharedBytes)
{
    /// <summary>Connections take so much at a time. So most requests need nothing of what all share.</summary>
    public const long StepBytes = 16 << 10;

    private const long SharedBytes = 256L << 20;

    /// <summary>The own parts of all connections together.</summary>
    private const long OwnBytes = 128L << 20;

    private const long MaxOwnBytes = 64 << 10;

    private readonly FairShares _shared = new(sharedBytes);
    private int _connections;

    /// <summary>Of one connection. The more there are, the less it is.</summary>
    private long Own => Math.Min(MaxOwnBytes, OwnBytes / Math.Max(1, Volatile.Read(ref _connections)));

    private static long InSteps(long bytes) => Math.Max(0, bytes + StepBytes - 1) / StepBytes * StepBytes;

    /// <summary>What one connection takes. Any thread. Requests may still return something when the connection has ended.</summary>
    internal sealed class Account : IDisposable
    {
        private readonly Lock _gate = new();
        private readonly ClientMemory _memory;
        private readonly ulong _host;
        private long _kept;
        private long _shared;

        public Account(ClientMemory memory, ulong host)
        {
            (_memory, _host) = (memory, host);
            Interlocked.Increment(ref memory._connections);
        }

        /// <summary>So much more can be kept now, in any case.</summary>
        public long CapacityBytes
        {
            get
            {
                lock (_gate) return Math.Min(Limits.ConnectionBytes, _memory.Own + _shared + _memory._shared.CapacityOf(_host)) - _kept - (2 * StepBytes);
            }
        }

        /// <summary>False if it is too much; then nothing was taken.</summary>
        public bool TryKeep(long bytes)
        {
            lock (_gate)
            {
                var missing = InSteps(_kept + bytes - _memory.Own) - _shared;
                if (_kept + bytes > Limits.ConnectionBytes || (missing > 0 && !_memory._shared.TryTake(_host, missing))) return false;
                _shared += Math.Max(0, missing);
                _kept += bytes;
                return true;
            }
        }

        public void Forget(long bytes)
        {
            lock (_gate)
            {
                _kept -= bytes;
                var spare = _shared - InSteps(_kept - _memory.Own);
                if (spare <= 0) return;
                _shared -= spare;
                _memory._shared.Return(_host, spare);
            }
        }

        public void Dispose() => Interlocked.Decrement(ref _memory._connections);
    }

    /// <summary>
    /// What waits in a buffer of a connection, in one direction. The first step is free: every connection needs that, and so it costs nothing to count what
    /// does not wait. Any thread.
    /// </summary>
    internal sealed class Buffered(Account account) : IDisposable
    {
        private readonly Lock _gate = new();
        private long _counted = StepBytes;
        private bool _isOver;

        /// <summary>Says how much waits now. False if there is no memory for it: then less is counted.</summary>
        public bool TrySet(long bytes)
        {
            var size = Math.Max(StepBytes, InSteps(bytes));
            if (size == Volatile.Read(ref _counted)) return true;
            lock (_gate)
            {
                if (_isOver) return true;
                var more = size - _counted;
                if (more > 0 && !account.TryKeep(more)) return false;
                if (more < 0) account.Forget(-more);
                Volatile.Write(ref _counted, size);
                return true;
            }
        }

        /// <summary>
        /// So much more can wait beside what waits now. That may be more than was counted, because an answer that is being compressed does not wait yet when
        /// the client takes an earlier one.
        /// </summary>
        public long CapacityBeside(long bytes) => account.CapacityBytes - Math.Max(0, InSteps(bytes) - Volatile.Read(ref _counted));

        /// <summary>The connection has ended, and its buffers with it.</summary>
        public void Dispose()
        {
            lock (_gate)
            {
                account.Forget(_counted - StepBytes);
                (_counted, _isOver) = (StepBytes, true);
            }
        }
    }
}
