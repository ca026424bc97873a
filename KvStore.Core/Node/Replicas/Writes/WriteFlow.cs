using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Replicas.Writes;

/// <summary>The writes that admission weighs together: those of one token or operator on one host.</summary>
/// <param name="TakesSpace">Deletions and lock releases are a flow of their own, so they are not refused with their client's puts.</param>
internal readonly record struct WriteFlow(ulong Host, AuthorKind Kind, string Name, bool TakesSpace)
{
    /// <param name="author">Null if a peer has forwarded the write without it.</param>
    public static WriteFlow Of(ulong host, Author? author, bool takesSpace) =>
        new(host, author?.Kind ?? AuthorKind.Anonymous, author?.Name ?? "", takesSpace);
}
