using KvStore.Protocol.Client;

namespace KvStore.Daemon.Ctl.Diagnose.Load;

/// <summary>What a load run does.</summary>
internal sealed record LoadPlan
{
    /// <summary>Requests in flight at a time, at most.</summary>
    public required int Loops { get; init; }

    /// <summary>The number of connections per node. The loops share them.</summary>
    public required int Connections { get; init; }

    /// <summary>Operations that are due in a second. Null: each loop begins the next one when its last one is answered.</summary>
    public required long? Rate { get; init; }

    /// <summary>Operations to begin at most.</summary>
    public required long Ops { get; init; }

    /// <summary>No operation begins after this time.</summary>
    public required TimeSpan Duration { get; init; }

    public required OperationMix Mix { get; init; }

    public required int Keys { get; init; }

    /// <summary>The size of a value in bytes.</summary>
    public required int ValueSize { get; init; }

    /// <summary>Exponent of Zipf's law, 0 for all keys alike.</summary>
    public required double Zipf { get; init; }

    public required WriteOptions Write { get; init; }

    public required ReadOptions Read { get; init; }
}
