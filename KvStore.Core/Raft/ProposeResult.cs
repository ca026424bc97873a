namespace KvStore.Core.Raft;

/// <summary>The answer to a proposal. Anything but Accepted means that the entry has no index and no effect.</summary>
internal enum ProposeResult : byte
{
    Accepted,

    /// <summary>This replica does not lead, or the first entry of its term was not yet taken with <see cref="RaftNode.TakeReady"/>.</summary>
    NotLeader,

    /// <summary>Leadership is being handed over.</summary>
    Transferring,

    /// <summary>The uncommitted entries would exceed <see cref="RaftOptions.MaxUncommittedBytes"/>.</summary>
    QuotaExceeded,

    /// <summary>An earlier configuration entry may not be applied yet.</summary>
    ConfigurationPending,
}
