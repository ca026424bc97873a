namespace KvStore.Protocol.Services;

/// <summary>What a report says beside its state. The numbers go on the wire.</summary>
[Flags]
internal enum ServiceMarks : ushort
{
    None = 0,

    /// <summary>The process has been current at some time.</summary>
    HasPassed = 1,

    /// <summary>
    /// It has failed with the records that its digests name, and has not passed a trial with them since.
    /// </summary>
    HasFailed = 2,

    /// <summary>Its program waits for a lock, so it has proven nothing.</summary>
    IsStandby = 4,

    /// <summary>A run of its command has held back a change for a minute.</summary>
    IsStalled = 8,

    // 16 is reserved.

    /// <summary>The turn of its rollout is its own, or its predecessor's.</summary>
    HasTurn = 32,

    /// <summary>It cannot try the records yet, because it does not get the turn.</summary>
    AwaitsTurn = 64,

    /// <summary>Its release sets the marks that begin with "Lacks". Those before 0.8 do not.</summary>
    NamesLacks = 128,

    /// <summary>It restarts its program for a change without a turn.</summary>
    LacksTurns = 256,

    /// <summary>It restarts its program for a change, and has no health check.</summary>
    LacksCheck = 512,

    /// <summary>Its last check has failed, after its trial or late in its start. The records are not blamed.</summary>
    IsUnhealthy = 1024,

    /// <summary>It has served with the records for as long as the first trial of a change lasts.</summary>
    HasLasted = 2048,

    /// <summary>Its program has crashed with the previous values, too, so an undo would not help.</summary>
    HasCopyFailed = 4096,

    /// <summary>It restarts its program for a change, and keeps its good values only in memory.</summary>
    LacksFallback = 8192,

    /// <summary>It keeps the values of a prefix in which no key is left.</summary>
    IsEmptied = 16384,
}
