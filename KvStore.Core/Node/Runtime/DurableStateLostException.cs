namespace KvStore.Core.Node.Runtime;

/// <summary>
/// This node does not know everything that it voted for and acknowledged: its log or its store is damaged or missing, or another member remembers
/// more. It must not vote, acknowledge or lead. Its data stays as it is.
/// </summary>
/// <param name="message">A sentence without the full stop, for the operator.</param>
public sealed class DurableStateLostException(string message) : Exception(message)
{
    /// <summary>Whether the disk has changed what was written.</summary>
    public bool IsCorruption { get; init; }
}
