namespace KvStore.Core.Node.DataDirectory;

/// <summary>
/// The format of the file <c>identity</c>, which a node has before it has a cluster. All other formats follow the feature level of the cluster
/// (<see cref="Protocol.Messages.FeatureLevel"/>).
/// </summary>
/// <remarks>A release that changes this format prevents a downgrade from its first start on.</remarks>
internal static class DataFormat
{
    public const uint Number = 1;

    /// <summary>The first release that reads it. At most 16 characters, ASCII.</summary>
    public const string Release = "0.1";
}
