namespace KvStore.Bench.Hostile;

/// <summary>The hostile clients that can be measured, in the order in which they are.</summary>
internal static class HostileCatalog
{
    public static IReadOnlyList<IHostileClient> All { get; } =
    [
        new FrameSender("17mb-frames", connections: 2, Frames.GetWithRubbish(compressed: false)),
        new FrameSender("lz4-bombs", connections: 8, Frames.GetWithRubbish(compressed: true)),
        new LargeValues("scans-of-nothing", clients: 4, LargeValues.ScanNothingAsync, holdsDisk: false),
        new HalfOpenHandshakes(connections: 10_000),
        new LargeValues("16mb-puts", clients: 1, LargeValues.PutAsync, holdsDisk: true),
    ];

    public static IReadOnlyList<string> Names => [.. All.Select(static client => client.Name)];
}
