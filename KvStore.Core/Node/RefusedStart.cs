using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node;

/// <summary>
/// This node and another one have committed different entries. It must not take part any more. Nor may it begin anew, because it may have the only copy of
/// acknowledged writes.
/// </summary>
/// <param name="message">A sentence without the full stop, for the operator.</param>
public sealed class DivergedLogException(string message) : Exception(message)
{
    internal static DivergedLogException OfWitness(IEnumerable<string> rolledBack) => new(
        $"{Spoken.And(rolledBack)} ran on an old copy of the data directory while this node was away, so only this node may have some acknowledged writes. "
        + "Read 'Diverged logs' in docs/operations.md");
}

/// <summary>This process runs on a copy of a member's data directory, and another process is the member.</summary>
public sealed class ClonedDirectoryException(string message) : Exception(message);

/// <summary>The cluster goes on without this node.</summary>
/// <param name="name">The node's.</param>
public sealed class RemovedException(string name)
    : Exception($"{name} was removed from the cluster. To use this host again, empty its data directory, start kvd, and type 'sudo kvctl cluster join'");

/// <summary>Why a node must not go on when another member has refused it for good.</summary>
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
