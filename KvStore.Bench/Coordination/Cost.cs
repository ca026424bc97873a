using KvStore.Bench.Reports;

namespace KvStore.Bench.Coordination;

/// <summary>A figure of one round.</summary>
internal readonly record struct Cost(string Name, double Amount, string Unit)
{
    /// <summary>The goal for kvd's figure.</summary>
    public Goal? Goal { get; init; }

    /// <summary>The goal for kvd's figure over etcd's.</summary>
    public Goal? OverEtcd { get; init; }
}
