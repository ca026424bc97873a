namespace KvStore.Core.Node.Tracing.Requests;

/// <summary>Limits how many requests a node traces, because each takes a request to each replica. Any thread.</summary>
internal sealed class TraceQuotas
{
    private const long SecondNs = 1_000_000_000;

    private readonly Quota _slow = new(perSecond: 10);
    private readonly Quota _sampled = new(perSecond: 100);

    /// <summary>Returns whether the request is traced. It uses the first quota that applies and has room.</summary>
    /// <param name="suppressed">How many slow requests were left out before it. Null if it is not logged.</param>
    public bool TryTake(bool isSlow, bool isSampled, long nowNs, out int? suppressed)
    {
        suppressed = isSlow ? _slow.Take(nowNs) : null;
        return suppressed is not null || (isSampled && _sampled.Take(nowNs) is not null);
    }

    private sealed class Quota(int perSecond)
    {
        private readonly Lock _gate = new();
        private long _secondEndsNs;
        private int _taken;
        private int _refused;

        /// <summary>Returns null if it refuses the call, and else how many it has refused just before.</summary>
        public int? Take(long nowNs)
        {
            lock (_gate)
            {
                if (nowNs >= _secondEndsNs) (_secondEndsNs, _taken) = (nowNs + SecondNs, 0);
                if (_taken == perSecond)
                {
                    _refused++;
                    return null;
                }

                _taken++;
                return Interlocked.Exchange(ref _refused, 0);
            }
        }
    }
}
