namespace KvStore.Bench.Emulation;

/// <summary>Typical disks and links. The figures were not taken from real devices.</summary>
/// <param name="RoundTripMs">Between any two hosts.</param>
/// <param name="NearRoundTripMs">Between the clients and the server at their site.</param>
internal sealed record Profile(string Name, DiskSpeed Disk, double RoundTripMs, double NearRoundTripMs)
{
    public static Profile Instant { get; } = new("instant", default, 0, 0);

    /// <summary>A network volume: each write is durable, and writes overlap.</summary>
    public static Profile Cloud { get; } =
        new("cloud", new(ReadMs: 1, WriteMs: 2, FlushMs: 0, Iops: 3000, MBps: 125), 1, 1);

    /// <summary>A consumer SSD: writes go to a cache, and a flush stops the disk.</summary>
    public static Profile Ssd { get; } =
        new("ssd", new(ReadMs: 0.2, WriteMs: 0, FlushMs: 8, Iops: 0, MBps: 300), 0.5, 0.5);

    public static Profile Sites { get; } = new("sites", Cloud.Disk, 25, 0.5);

    public static IReadOnlyList<Profile> Measured => [Cloud, Ssd, Sites];
}
