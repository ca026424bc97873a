namespace KvStore.Bench.Load;

/// <summary>Builds the load of all benchmarks: one kind of operation on uniformly random keys.</summary>
internal static class UniformLoad
{
    public static LoadGenerator Of(ILoadTarget target, KeySpace keys, LoadOperation operation, LoadSchedule schedule) => new(
        schedule,
        (int client, ref LoadRandom random) => target.RunOnceAsync(client, operation, keys[random.Next(keys.Count)], keys.Value),
        static failure => (failure as LoadFailedException)?.Message);
}
