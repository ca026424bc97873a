namespace KvStore.Protocol.Client;

/// <summary>
/// Estimates the round trip time to a node as the smallest of the latest pings, so that a busy moment of either side does not count as distance. The handshake
/// is no sample, because it includes accepting the connection.
/// </summary>
/// <param name="guessMs">The value of <see cref="UsualMs"/> until a ping is answered.</param>
internal sealed class RoundTrip(long guessMs = 0)
{
    private const int Samples = 4;
    private const int FirstPauseMs = 100;
    private const int LongestPauseMs = 30_000;
    private const int NearestMs = 4;

    private readonly int[] _latestUs = new int[Samples];
    private int _count;
    private long _pauseMs = FirstPauseMs;

    /// <summary>The latency class, in powers of four from 4 ms on. Nodes in one class are equally near. It is 0 until the first sample.</summary>
    public int Class { get; private set; }

    /// <summary>The smaller of the latest two samples. It follows a link that becomes slow, but not one pause of the node.</summary>
    public long UsualMs { get; private set; } = guessMs;

    /// <summary>When the next Ping is due.</summary>
    public long NextMs { get; private set; } = Deadline.NowMs + FirstPauseMs;

    /// <summary>Whether it is time for another Ping; each pause is four times as long as the one before.</summary>
    public bool IsDue(long nowMs)
    {
        if (nowMs < NextMs) return false;
        _pauseMs = Math.Min(_pauseMs * 4, LongestPauseMs);
        NextMs = nowMs + _pauseMs;
        return true;
    }

    public void Add(TimeSpan roundTrip)
    {
        _latestUs[_count++ % Samples] = (int)Math.Clamp(roundTrip.TotalMicroseconds, 1, int.MaxValue);
        var smallest = _latestUs.AsSpan(0, Math.Min(_count, Samples))[0];
        foreach (var sample in _latestUs.AsSpan(0, Math.Min(_count, Samples))) smallest = Math.Min(smallest, sample);
        UsualMs = Math.Min(_latestUs[(_count - 1) % Samples], _latestUs[Math.Max(0, _count - 2) % Samples]) / 1000;
        var latencyClass = 0;
        for (var ms = smallest / 1000 / NearestMs; ms > 0; ms /= 4) latencyClass++;
        Class = latencyClass;
    }
}
