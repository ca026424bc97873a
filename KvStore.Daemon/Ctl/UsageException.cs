namespace KvStore.Daemon.Ctl;

/// <summary>The command line is invalid, and nothing was sent. kvctl exits with <see cref="ExitCode.Usage"/>.</summary>
internal sealed class UsageException(string message) : Exception(message);
