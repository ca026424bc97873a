namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>Why the daemon cannot start with this data directory; for the operator.</summary>
internal sealed class KvdStartException(string message) : Exception(message);
