namespace KvStore.Daemon.Reporting;

/// <summary>The requests and errors of one token. Any thread.</summary>
/// <param name="label">The name of a token. Other callers have a word in parentheses.</param>
internal sealed class TokenCounts(string label)
{
    /// <summary>The label that several tokens share.</summary>
    public const string Others = "(other)";

    private long _requests;
    private long _errors;

    public string Label => label;

    public bool IsToken => !label.StartsWith('(');

    public long Requests => Volatile.Read(ref _requests);

    public long Errors => Volatile.Read(ref _errors);

    public static TokenCounts Sum(string label, IEnumerable<TokenCounts> parts) =>
        new(label) { _requests = parts.Sum(part => part.Requests), _errors = parts.Sum(part => part.Errors) };

    public void CountRequest() => Interlocked.Increment(ref _requests);

    public void CountError() => Interlocked.Increment(ref _errors);
}
