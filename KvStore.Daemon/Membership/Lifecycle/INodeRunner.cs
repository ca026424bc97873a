using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>Runs the <see cref="KvNode"/> of this process, and its links to the peers. One node can be closed, and another one opened in its place.</summary>
/// <remarks>The store and the WAL have one user: the node, or a caller that has called <see cref="Close"/> and keeps others from <see cref="Open"/>.</remarks>
internal interface INodeRunner : IDisposable
{
    /// <summary>Null before <see cref="Open"/> and after <see cref="TryDetach"/>.</summary>
    KvNode? Node { get; }

    /// <summary>Opens the store. The node sends nothing before <see cref="Start"/>.</summary>
    /// <exception cref="DurableStateLostException">The node has lost acknowledged state.</exception>
    /// <exception cref="CorruptionException">The store is corrupt, which means the same.</exception>
    void Open(NodeId self, NodeIdentity identity, ClusterFile cluster, NodeCallbacks callbacks);

    /// <param name="withLinks">False for a node that must stay away from its peers until <see cref="StartLinks"/>.</param>
    void Start(bool withLinks);

    void StartLinks();

    /// <summary>Gives the links a newer cluster file.</summary>
    void Adopt(ClusterFile cluster);

    /// <summary>Closes the links at once, so that no vote or acknowledgement leaves the node any more. Returns false if no node runs.</summary>
    /// <param name="beforeClose">Runs at the beginning of <see cref="Close"/>.</param>
    bool TryDetach(Action? beforeClose = null);

    /// <summary>Returns when the detached node, if there is one, no longer writes to its store.</summary>
    void Close();
}

/// <summary>What a node tells its lifecycle.</summary>
/// <param name="Opened">Gets the node when its store is open, before any other thread can.</param>
/// <param name="Learned">Gets each newer topology.</param>
/// <param name="Failed">Gets the reason for which the node cannot continue.</param>
internal sealed record NodeCallbacks(Action<KvNode> Opened, Action<Topology> Learned, Action<Exception> Failed);
