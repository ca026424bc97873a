using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// Accounts for the memory that clients use: requests until they are answered, replies until they are read, and frames until they are complete. Every
/// connection has a small allowance of its own. Beyond that, it draws on a pool that is divided fairly among hosts.
/// </summary>
internal sealed class ClientMemory(long sharedBytes = ClientMemory.SharedBytes)
{
    /// <summary>Connections draw on the pool in steps of this size, so most requests do not touch it.</summary>
    public const long StepBytes = 16 << 10;

    public const long SharedBytes = 256L << 20;

    /// <summary>The allowances of all connections together.</summary>
    private const long OwnBytes = 128L << 20;

    private const long MaxOwnBytes = 64 << 10;

    private readonly FairShares _shared = new(sharedBytes);
    private readonly long _halfBytes = sharedBytes / 2;
    private int _connections;

    /// <summary>What the node keeps between two requests of a client, only to save work. No request depends on it.</summary>
    public FairShares Retained { get; } = new(sharedBytes / 8);

    /// <summary>The allowance of one connection, which shrinks as their number grows.</summary>
    private long Own => Math.Min(MaxOwnBytes, OwnBytes / Math.Max(1, Volatile.Read(ref _connections)));

    private static long InSteps(long bytes) => Math.Max(0, bytes + StepBytes - 1) / StepBytes * StepBytes;

    /// <summary>The memory of one connection. Any thread may call it. Requests may still return memory after the connection has ended.</summary>
    internal sealed class Account : IDisposable
    {
        private readonly Lock _gate = new();
        private readonly ClientMemory _memory;
        private readonly ulong _host;
        private readonly long _maxBytes;
        private long _kept;
        private long _shared;

        public Account(ClientMemory memory, ulong host, long maxBytes = Limits.ConnectionBytes)
        {
            (_memory, _host, _maxBytes) = (memory, host, maxBytes);
            Interlocked.Increment(ref memory._connections);
        }

        public ClientMemory Pool => _memory;

        /// <summary>A lower bound on the bytes that can still be reserved.</summary>
        public long CapacityBytes => CapacityWith(_memory._shared.CapacityOf(_host));

        /// <summary>
        /// As <see cref="CapacityBytes"/>, if the host may hold only half of the pool. That suits responses that are copied out of a frame: the frames take
        /// memory too, and the host's requests need the other half.
        /// </summary>
        public long ResponseCapacityBytes =>
            CapacityWith(Math.Clamp(_memory._halfBytes - _memory._shared.TakenBy(_host), 0, _memory._shared.CapacityOf(_host)));

        /// <summary>Whether the connection holds much, and can reserve less than a sixteenth more.</summary>
        public bool IsNearlyFull =>
            Volatile.Read(ref _kept) / 16 is > MaxOwnBytes and var spare && CapacityBytes < spare;

        /// <summary>Reserves memory. False if that would exceed a limit; then nothing is reserved.</summary>
        public bool TryKeep(long bytes)
        {
            lock (_gate)
            {
                var missing = InSteps(_kept + bytes - _memory.Own) - _shared;
                if (_kept + bytes > _maxBytes || (missing > 0 && !_memory._shared.TryTake(_host, missing)))
                    return false;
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

        private long CapacityWith(long poolBytes)
        {
            lock (_gate) return Math.Min(_maxBytes, _memory.Own + _shared + poolBytes) - _kept - (2 * StepBytes);
        }
    }

    /// <summary>
    /// The bytes in the send or receive buffer of a connection. The first step is free, because every connection needs it, and so a buffer that stays small
    /// costs no accounting. Any thread may call it.
    /// </summary>
    internal sealed class Buffered(Account account) : IDisposable
    {
        private readonly Lock _gate = new();
        private long _counted = StepBytes;
        private bool _isOver;

        /// <summary>Sets the number of buffered bytes. False if there is no memory for them; then the previous count stays.</summary>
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
        /// The capacity that is left when this many bytes are buffered. They may be more than were counted, because a reply that is being compressed is not
        /// buffered yet when the client reads an earlier one.
        /// </summary>
        public long CapacityBeside(long bytes) => account.CapacityBytes - Math.Max(0, InSteps(bytes) - Volatile.Read(ref _counted));

        /// <summary>Returns the memory when the connection has ended.</summary>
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
