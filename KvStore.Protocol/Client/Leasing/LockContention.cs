namespace KvStore.Protocol.Client.Leasing;

/// <summary>Remembers the last lock for which a client had to wait, for the next few acquisitions. Any thread.</summary>
/// <remarks>
/// A holder that releases and asks again at once would overtake the waiter that its release has woken, again and again. So it begins with the watch instead of
/// an attempt. That takes a round trip more, which a lock without contention need not pay.
/// <para>
/// A holder that has never waited knows of no waiters. So every fourth acquisition of one lock in a row begins with the
/// watch, too.
/// </para>
/// </remarks>
internal sealed class LockContention
{
    /// <summary>One acquisition without a wait proves little, because another contender may have been between two polls.</summary>
    private const int Acquisitions = 4;

    private readonly Lock _gate = new();
    private ReadOnlyMemory<byte> _key;
    private int _left;

    /// <summary>The last lock without known contention, and the number of its acquisitions in a row.</summary>
    private (byte[] Key, uint Count) _repeated = ([], 0);

    public void OnWaited(ReadOnlyMemory<byte> key)
    {
        lock (_gate) (_key, _left) = (key, Acquisitions);
    }

    /// <summary>Whether the acquisition that begins now should let other waiters go first.</summary>
    public bool TakeTurn(ReadOnlySpan<byte> key)
    {
        lock (_gate)
        {
            if (_left > 0 && key.SequenceEqual(_key.Span))
            {
                _left--;
                return true;
            }

            if (!key.SequenceEqual(_repeated.Key)) _repeated = (key.ToArray(), 0);
            return ++_repeated.Count % Acquisitions == 0;
        }
    }
}
