namespace KvStore.Daemon.Input;

/// <summary>The input or the command line is invalid, and nothing was sent.</summary>
internal sealed class UsageException(string message) : Exception(message);
