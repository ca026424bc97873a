namespace KvStore.Core.Raft;

/// <summary>How the leader sends entries to a follower (after etcd-io/raft, tracker).</summary>
internal enum ProgressState : byte
{
    /// <summary>The leader does not know where the logs agree, and sends one message at a time.</summary>
    Probe,

    /// <summary>The logs agree. The leader sends messages without waiting for acknowledgements, within a window.</summary>
    Replicate,

    /// <summary>The leader's log no longer has the entries that the follower needs. It sends nothing until a snapshot is installed.</summary>
    Snapshot,
}
