namespace KvStore.Daemon.Ctl.Framework.Output;

/// <summary>How fast a long command works, over the last ten seconds. A shorter time would make the rate jitter, and a longer one would hide changes.</summary>
internal sealed class Throughput
{
    private const int Seconds = 10;

    private readonly Queue<(TimeSpan At, long Bytes, double Share)> _seen = new([(TimeSpan.Zero, 0, 0)]);

    public double BytesPerSecond { get; private set; }

    /// <summary>Null if nothing was done in that time.</summary>
    public TimeSpan? Remaining { get; private set; }

    /// <param name="at">The time since the start.</param>
    /// <param name="bytes">Done until then.</param>
    /// <param name="share">The fraction done, 0 to 1.</param>
    public void Note(TimeSpan at, long bytes, double share)
    {
        var first = _seen.Peek();
        _seen.Enqueue((at, bytes, share));
        if (_seen.Count > Seconds) _seen.Dequeue();
        var seconds = (at - first.At).TotalSeconds;
        if (seconds <= 0) return;
        BytesPerSecond = (bytes - first.Bytes) / seconds;
        Remaining = share > first.Share ? TimeSpan.FromSeconds((1 - share) / (share - first.Share) * seconds) : null;
    }
}
