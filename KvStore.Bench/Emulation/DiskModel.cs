namespace KvStore.Bench.Emulation;

/// <summary>The latencies and caps of a disk. A cap of 0 is none, so the default is a disk without delay.</summary>
internal readonly record struct DiskSpeed(double ReadMs, double WriteMs, double FlushMs, double Iops, double MBps);

/// <summary>
/// Says when a disk completes a request. Reads and writes pass two token buckets in the order of their arrival.
/// Their latencies then overlap.
/// </summary>
internal sealed class DiskModel
{
    /// <summary>An idle disk saves up its caps for so long.</summary>
    public const double BurstMs = 50;

    private double _operationsPaidMs;
    private double _bytesPaidMs;

    public double ReadEndMs(in DiskSpeed speed, double startMs, int bytes) =>
        Admit(speed, startMs, bytes) + speed.ReadMs;

    public double WriteEndMs(in DiskSpeed speed, double startMs, int bytes) =>
        Admit(speed, startMs, bytes) + speed.WriteMs;

    private double Admit(in DiskSpeed speed, double startMs, int bytes)
    {
        if (speed.Iops > 0)
            _operationsPaidMs = Math.Max(_operationsPaidMs, startMs - BurstMs) + (1e3 / speed.Iops);
        if (speed.MBps > 0)
            _bytesPaidMs = Math.Max(_bytesPaidMs, startMs - BurstMs) + (bytes / 1e3 / speed.MBps);
        return Math.Max(startMs, Math.Max(_operationsPaidMs, _bytesPaidMs));
    }
}
