namespace KvStore.Bench.Emulation;

/// <summary>The memory that the benchmark shares with an emulator. Only one of them writes each field.</summary>
internal struct DeviceState
{
    public DiskSpeed Speed;
    public double StalledUntilMs;

    public double RoundTripMs;
    public double NearRoundTripMs;
    public int NearServer;

    public long WrittenBytes;
    public long Reads;

    /// <summary>The replies or packets that the emulator has delivered.</summary>
    public long Delivered;

    /// <summary>The sum of the times by which they were late.</summary>
    public double LateMs;
}
