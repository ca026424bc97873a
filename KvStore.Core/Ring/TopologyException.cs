namespace KvStore.Core.Ring;

/// <summary>
/// A topology is corrupt, describes an impossible cluster, or has something from a newer release that this one would have to understand.
/// </summary>
internal sealed class TopologyException(string message, bool isOfNewerRelease = false, bool isOfNewerLevel = false) : Exception(message)
{
    public bool IsOfNewerRelease { get; } = isOfNewerRelease || isOfNewerLevel;

    /// <summary>Whether the cluster has a feature level that this release lacks. This release then cannot be a member.</summary>
    public bool IsOfNewerLevel { get; } = isOfNewerLevel;
}
