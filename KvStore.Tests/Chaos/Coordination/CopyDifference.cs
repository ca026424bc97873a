namespace KvStore.Tests.Chaos.Coordination;

/// <summary>One way in which a watcher's copy differs from a quorum scan.</summary>
/// <param name="MayBeExpiry">Whether a record with a time to live is present on only one side.</param>
internal sealed record CopyDifference(string Description, bool MayBeExpiry = false);
