namespace KvStore.Daemon.Ctl.Diagnose.Load;

/// <summary>When a <see cref="LoadGenerator"/> starts operations, and which of them it measures.</summary>
/// <param name="Loops">The maximum number of operations in flight.</param>
internal sealed record LoadSchedule(int Loops)
{
    /// <summary>Operations per second, for an open loop. Null is a closed loop, which starts an operation when the previous one has completed.</summary>
    public double? Rate { get; init; }

    /// <summary>The maximum number of operations to start.</summary>
    public long Ops { get; init; } = long.MaxValue;

    /// <summary>No operation starts after this time, which counts from the end of the warm-up.</summary>
    public TimeSpan Duration { get; init; } = TimeSpan.MaxValue;

    /// <summary>If this is set, only the operations that complete within <see cref="Duration"/> after the warm-up are measured.</summary>
    public TimeSpan? WarmUp { get; init; }
}
