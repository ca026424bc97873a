using KvStore.Core.Health;
using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node;

/// <summary>
/// This node and a peer have committed different entries. The node must no longer take part. It must not rejoin with an empty store either, because it may have
/// the only copy of acknowledged writes.
/// </summary>
/// <param name="message">A sentence without the full stop, for the operator.</param>
internal sealed class DivergedLogException(string message) : Exception(message)
{
    internal static DivergedLogException OfWitness(IEnumerable<string> names) => new(
        $"{Spoken.And(names)} ran on an old copy of the data directory while this node was away, so only this node may have some acknowledged writes. "
        + "Read docs/runbooks/old-copy.md#diverged-logs");
}

/// <summary>This process runs on a cloned directory, while another process runs as the member that owns the original.</summary>
internal sealed class ClonedDirectoryException(string message) : Exception(message);

/// <summary>This node was removed from the cluster.</summary>
/// <param name="name">The node's name.</param>
internal sealed class RemovedException(string name)
    : Exception($"{name} was removed from the cluster. To use this host again, empty its data directory, start kvd, and type 'sudo kvctl cluster join'");

/// <summary>Maps a peer's permanent refusal to the exception that stops this node.</summary>
internal static class RefusedStart
{
    public static Exception CauseOf(KvError reason, string message, string name) => reason switch
    {
        KvError.Removed => new RemovedException(name),
        KvError.Copy => new ClonedDirectoryException(message),
        KvError.UnsupportedVersion => new NewerReleaseException(message),
        _ => new DurableStateLostException(message),
    };
}
