namespace KvStore.Core.Node.Runtime;

/// <summary>Why a leader transfers a partition to another replica.</summary>
internal enum TransferReason
{
    /// <summary>This node has a fault, or needs much longer for a write.</summary>
    FitterPeer,

    /// <summary>The peer reaches a replica that this node does not.</summary>
    CutLink,

    /// <summary>A preferred node takes its partition back.</summary>
    Failback,

    /// <summary>The WAL has not synced for so long that any working disk is better.</summary>
    HungDisk,

    /// <summary>This node is drained, or is stopping.</summary>
    Drain,

    /// <summary>The local replica moves to another node.</summary>
    Move,

    /// <summary>The local replica has found a corrupt table.</summary>
    Corruption,

    /// <summary>The local replica cannot apply an entry, because of a corrupt record or an old release.</summary>
    Halt,
}

internal static class TransferReasons
{
    public static IReadOnlyList<TransferReason> All { get; } = Enum.GetValues<TransferReason>();

    /// <summary>Returns the label of the metric. Released labels must not change.</summary>
    public static string Label(this TransferReason reason) => reason switch
    {
        TransferReason.FitterPeer => "fitter_peer",
        TransferReason.CutLink => "cut_link",
        TransferReason.Failback => "failback",
        TransferReason.HungDisk => "hung_disk",
        TransferReason.Drain => "drain",
        TransferReason.Move => "move",
        TransferReason.Corruption => "corruption",
        TransferReason.Halt => "halt",
        _ => throw new ArgumentOutOfRangeException(nameof(reason)),
    };
}
