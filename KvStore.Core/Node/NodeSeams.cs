using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node;

/// <summary>
/// A node's dependencies on the outside world. A simulation replaces them to run many whole nodes in one process.
/// </summary>
internal sealed record NodeSeams(
    IFileSystem FileSystem, IClock Clock, IScheduler Scheduler, IPeerTransport Transport, INodeLog Log,
    INodeObserver Observer, Prng Random, Action<Exception> Fatal)
{
    /// <summary>A random number of this start that no client can compute, unlike those of a Prng.</summary>
    public required ulong Secret { get; init; }
}
