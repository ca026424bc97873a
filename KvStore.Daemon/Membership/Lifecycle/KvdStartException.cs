namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>The daemon cannot start with this data directory. The message is for the operator.</summary>
internal sealed class KvdStartException(string message) : Exception(message);
