using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// The last restore of a snapshot into the empty cluster. Clients of the cluster that it replaces wait for its end.
/// <code>u64 begin, u8 1 = finished</code>
/// </summary>
/// <param name="BeganMs">Since the Unix epoch. 0 if there was no such restore.</param>
internal readonly record struct RestoreState(ulong BeganMs, bool IsFinished)
{
    /// <summary>1 January 2026. Counting from here keeps revisions within the 14 digits that Lua prints.</summary>
    private const long EpochMs = 1_767_225_600_000;

    /// <summary>No cluster sustains so many writes to one partition.</summary>
    private const long RevisionsPerMs = 100;

    public bool IsRunning => BeganMs != 0 && !IsFinished;

    /// <summary>An etcd revision above all that an earlier cluster can have reached, also after its last snapshot.</summary>
    public long FirstEtcdRevision => Math.Max(0, (long)BeganMs - EpochMs) * RevisionsPerMs;

    public void Encode(ref WireWriter writer)
    {
        writer.UInt64(BeganMs);
        writer.Bool(IsFinished);
    }

    public static RestoreState Decode(ref WireReader reader) => new(reader.ReadUInt64(), reader.ReadBool());
}
