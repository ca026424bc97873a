using System.ComponentModel;

namespace KvStore.Protocol.Messages;

public sealed partial record StatusReply
{
    /// <summary>The partitions whose primary it is.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public IReadOnlyList<ushort> Leads
    {
        get => field
            ?? [.. Enumerable.Range(0, Leaders.Count).Where(partition => Node != 0 && Leaders[partition] == Node).Select(partition => (ushort)partition)];
        init;
    }

    /// <summary>The largest staleness bound among the partitions that it follows. 0 from a node that does not report it.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public uint LagMs { get; init; }

    /// <summary>No release has counted the records: nodes report 0.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public ulong Records { get; init; }
}

public sealed partial record TopologyReply
{
    /// <summary>Rises whenever <see cref="Leaders"/> differs from the previous reply to the same client.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public ulong HintEpoch { get; init; }
}
