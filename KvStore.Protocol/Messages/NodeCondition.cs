namespace KvStore.Protocol.Messages;

/// <summary>
/// Reasons why a node cannot lead as well as others could. Each node examines itself, and tells its peers. The numbers are on the wire.
/// </summary>
[Flags]
public enum NodeCondition : uint
{
    None = 0,

    /// <summary>Its disk is full, so it accepts no writes.</summary>
    DiskFull = 1,

    /// <summary>Now or in the last seconds, an fsync of its WAL took far longer than a leader can permit.</summary>
    SlowDisk = 2,

    /// <summary>Now or in the last seconds, the process was stalled for lack of CPU or memory.</summary>
    Starved = 4,

    /// <summary>It is about to stop.</summary>
    Leaving = 8,

    /// <summary>Its wall clock differs from the cluster time by more than max_clock_skew.</summary>
    ClockWrong = 16,

    /// <summary>An operator has drained it.</summary>
    Drained = 32,

    /// <summary>Its disk works, but has been several times slower than those of most peers for seconds.</summary>
    SlowerDisk = 64,
}
