namespace KvStore.Daemon.Ctl.Data.Input.Formats;

/// <summary>The first messages about the lines of a file. None shows a value, which may be a password.</summary>
internal sealed class LineMessages
{
    private const int MaxMessages = 100;

    private readonly List<string> _messages = [];

    public IReadOnlyList<string> All => _messages;

    public static FormatException Fault(long line, string cause) => new($"line {line}: {cause}");

    public void Add(long line, string message)
    {
        if (_messages.Count < MaxMessages) _messages.Add($"line {line}: {message}");
        else if (_messages.Count == MaxMessages) _messages.Add($"further messages, from line {line} on, are left out");
    }
}
