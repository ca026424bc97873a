namespace KvStore.Daemon.Reporting;

/// <summary>The requests and errors of one token.</summary>
/// <param name="label">The name of a token. Other callers have a word in parentheses.</param>
internal sealed class TokenCounts(string label)
{
    internal long Requests;
    internal long Errors;

    public string Label => label;
}
