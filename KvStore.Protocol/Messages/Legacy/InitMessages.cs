using System.ComponentModel;

namespace KvStore.Protocol.Messages;

/// <summary>How far the bootstrap of a cluster from <see cref="InitRequest.Members"/> is.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum InitState : byte
{
    /// <summary>The cluster exists.</summary>
    Committed = 1,

    /// <summary>Not all nodes have joined yet. Send the request again.</summary>
    Pending = 2,

    Aborted = 3,
}

public sealed partial record InitRequest
{
    /// <summary>
    /// The "host:port" of every member of an open cluster. With these, any node accepts the request, and of the other fields only <see cref="Partitions"/>
    /// counts.
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public IReadOnlyList<string> Members { get; init; } = [];

    /// <summary>With <see cref="Members"/>: chosen by the caller, and not 0.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public UInt128 ClusterId { get; init; }

    /// <summary>With <see cref="Members"/>: aborts a bootstrap that has not finished.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public bool Abort { get; init; }

    internal bool IsLegacy => Members.Count > 0 || ClusterId != 0 || Abort;
}

public sealed partial record InitReply
{
    [EditorBrowsable(EditorBrowsableState.Never)]
    public InitState State { get => field != 0 ? field : IsMember ? InitState.Committed : InitState.Pending; init; }

    /// <summary>Only in the reply to a request with <see cref="InitRequest.Members"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public UInt128 ClusterId { get; init; }

    /// <inheritdoc cref="ClusterId"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public uint Partitions { get; init; }

    /// <inheritdoc cref="Nodes"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public IReadOnlyList<InitMember> Members { get => Nodes; init => Nodes = value; }
}
