namespace KvStore.Bench.Coordination;

/// <summary>A figure that should grow no faster than the number of keys or leases.</summary>
internal readonly record struct Cost(string Name, double Amount, string Unit);
