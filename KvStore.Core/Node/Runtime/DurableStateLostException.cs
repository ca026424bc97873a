namespace KvStore.Core.Node.Runtime;

/// <summary>
/// This node has lost acknowledged state, such as votes or entries: its WAL or store is corrupt or missing, or a peer remembers more. It must not vote,
/// acknowledge or lead. Its data stays untouched.
/// </summary>
/// <param name="message">A sentence without the full stop, for the operator.</param>
internal sealed class DurableStateLostException(string message) : Exception(message)
{
    /// <summary>Whether the cause is corruption on the disk.</summary>
    public bool IsCorruption { get; init; }
}
