using System.ComponentModel;

namespace KvStore.Protocol.Wire;

public static partial class Limits
{
    /// <summary>For an <see cref="Messages.InitRequest"/> that names its members and no number of partitions.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public const int DefaultPartitions = 256;

    /// <summary>Addresses, names and zones.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public const int NameBytes = 255;
}

public readonly partial record struct Frame
{
    /// <summary>Whether the type belongs to the frames between nodes.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public bool IsPeerFrame => Type is >= FrameType.FirstPeer and <= FrameType.LastPeer;
}
