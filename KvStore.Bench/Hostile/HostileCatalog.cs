namespace KvStore.Bench.Hostile;

/// <summary>The hostile clients that can be measured, in the order in which they are.</summary>
internal static class HostileCatalog
{
    /// <summary>The name that stands for all clients of the HTTP API.</summary>
    private const string AllHttp = "http";

    private static IReadOnlyList<IHostileClient> All { get; } =
    [
        new FloodSender("17mb-frames", connections: 2, new Script(Frames.Hello(), Frames.GetWithRubbish(compressed: false))),
        new FloodSender("lz4-bombs", connections: 8, new Script(Frames.Hello(), Frames.GetWithRubbish(compressed: true))),
        new LargeValues("scans-of-nothing", clients: 4, LargeValues.ScanNothingAsync, holdsDisk: false),
        new HalfOpenHandshakes(connections: 10_000),
        new LargeValues("16mb-puts", clients: 1, LargeValues.PutAsync, holdsDisk: true),
        new FloodSender("http-huge-bodies", connections: 3, HttpScripts.HugeBodies()) { IsHttp = true },
        new SlowSender("http-slow-headers", connections: 2_000, HttpScripts.SlowHeaders()),
        new SlowSender("http-slow-bodies", connections: 1_000, HttpScripts.SlowBodies()),
        new FloodSender("http-refused", connections: 8, HttpScripts.Refused()) { IsHttp = true },
        new SlowSender("http-waiting", connections: 5_000, HttpScripts.Waiting(keys: 5_000)),
        new FloodSender("http-never-reads", connections: 32, HttpScripts.LargeGets()) { IsHttp = true, NeverReads = true },
    ];

    public static IReadOnlyList<string> Names => [.. All.Select(static client => client.Name), AllHttp];

    public static IReadOnlyList<IHostileClient> Named(IReadOnlyList<string> names) =>
        [.. All.Where(client => names.Contains(client.Name) || (client.IsHttp && names.Contains(AllHttp)))];
}
