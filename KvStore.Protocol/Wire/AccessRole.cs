namespace KvStore.Protocol.Wire;

/// <summary>What a client may do.</summary>
internal enum AccessRole : byte
{
    /// <summary>The client may read the cluster's status.</summary>
    Monitor = 1,

    /// <summary>The client may also read records.</summary>
    Read = 2,

    /// <summary>The client may also write records.</summary>
    Write = 3,

    /// <summary>The client may read all records, and save snapshots. It may not write.</summary>
    Backup = 4,
}
