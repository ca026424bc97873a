namespace KvStore.Protocol.Messages;

/// <summary>How fit a host is to save the automatic backups. A host with the highest rank saves.</summary>
internal enum SaverRank : byte
{
    /// <summary>Its timer does not run, or leaves the host to the operator's timers.</summary>
    None = 0,

    /// <summary>A save has just failed for a local cause, such as its disk.</summary>
    Failed = 1,

    /// <summary>Its disk is nearly full, and it has no chain left to delete.</summary>
    Cramped = 2,

    Ready = 3,

    /// <summary>It is ready, and copies its backups to a remote.</summary>
    Copying = 4,
}
