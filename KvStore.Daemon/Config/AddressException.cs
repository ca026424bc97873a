namespace KvStore.Daemon.Config;

/// <summary>An address cannot be listened on yet: another process has it, or the network may not be up. The daemon exits 74, and systemd tries again.</summary>
internal sealed class AddressException(string message) : Exception(message)
{
    /// <param name="remedy">The advice, in terms of the service and its settings.</param>
    public AddressException(string cause, string remedy)
        : this($"{cause}; {remedy}") => Cause = cause;

    /// <summary>The message without the remedy, if that is to change a TCP address. Otherwise null.</summary>
    public string? Cause { get; }
}
