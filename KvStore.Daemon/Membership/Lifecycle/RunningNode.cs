using System.Security.Cryptography;
using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Diagnostics;
using KvStore.Daemon.Hosting;
using KvStore.Daemon.Peers;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>The <see cref="KvNode"/> of this process, if one runs, with its links to the others. One can be taken out, and another one opened in its place.</summary>
/// <remarks>Only one uses the store and the log: the node that runs, or whoever has called <see cref="Vacate"/> and keeps others from <see cref="Open"/>.</remarks>
internal sealed class RunningNode(
    string directory, NodeOptions options, IFileSystem files, IClock clock, EventLoops loops, INodeObserver observer, ILogger log, Action<Exception> fatal) : IDisposable
{
    /// <summary>A connection to a peer is given up after a silence of this many timeouts, and not before the peer counts as down.</summary>
    private const int SilentTimeouts = 3;

    private KvNode? _node;

    /// <summary>Closes the node that was taken out, which still writes to its store. Null: there is none.</summary>
    private Action? _close;

    public PeerLinks? Links { get; private set; }

    /// <summary>Null while this node takes no part in a cluster.</summary>
    public KvNode? Node => Volatile.Read(ref _node);

    /// <summary>What earlier nodes have counted. Whoever reads this before <see cref="Node"/> never counts one twice that ends meanwhile.</summary>
    public NodeTotals FormerTotals { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); } = NodeTotals.None;

    public static ulong RandomSeed() => BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(8));

    /// <summary>Opens the store, and sends nothing yet. Returns the identity, which says from now on that there is data.</summary>
    /// <param name="self">This node.</param>
    /// <param name="identity">Of its data directory.</param>
    /// <param name="cluster">That it is a member of.</param>
    /// <param name="prepare">Gets the node before any other thread can.</param>
    /// <param name="learned">Takes each newer topology.</param>
    /// <param name="failed">Takes what the node cannot go on with.</param>
    /// <exception cref="DurableStateLostException">The node has forgotten promises.</exception>
    /// <exception cref="CorruptionException">The store is damaged, which means the same.</exception>
    public NodeIdentity Open(NodeId self, NodeIdentity identity, ClusterFile cluster, Action<KvNode> prepare, Action<Topology> learned, Action<Exception> failed)
    {
        try
        {
            var links = new PeerLinks(self, identity, cluster, loops, log, SilentTimeouts * options.TimeoutMs, new PeerTimeouts(options.TimeoutMs));
            var seams = new NodeSeams(files, clock, new ThreadPoolScheduler(fatal, loops), links, new NodeLogger(log), observer, new Prng(RandomSeed()), failed);
            var opened = KvNode.Open(seams, options, identity, self, cluster.Topology, directory);
            var marked = identity.WithData(files, directory);
            var report = opened.WalReport;
            log.LogInformation("log replayed: {Records} records, {Bytes} bytes, torn tail {Torn} bytes", report.RecordsRead, report.BytesRead, report.TornBytes);
            opened.Learned = learned;
            prepare(opened);
            links.Attach(new RollbackGuard(opened, failed));
            Links = links;
            Volatile.Write(ref _node, opened);
            return marked;
        }
        catch (Exception e) when (e is CorruptionException or DurableStateLostException { IsCorruption: true })
        {
            FormerTotals += NodeTotals.None with { Corruptions = 1 }; // No store has opened that could count it.
            throw;
        }
    }

    /// <summary>Without links, no vote and no acknowledgement leaves this node. False if none runs.</summary>
    /// <param name="first">What <see cref="Vacate"/> does before it closes the node.</param>
    public bool TryTakeOut(Action? first = null)
    {
        Links?.Dispose();
        Links = null;
        if (Interlocked.Exchange(ref _node, null) is not { } node) return false;
        _close = () =>
        {
            first?.Invoke();
            node.Dispose();
            FormerTotals += MetricsSource.TotalsOf(node);
        };
        return true;
    }

    /// <summary>Returns when the node that was taken out, if any, writes to its store no more.</summary>
    public void Vacate()
    {
        try
        {
            Interlocked.Exchange(ref _close, null)?.Invoke();
        }
        catch (Exception e)
        {
            // Part of the node may still run, and nobody else may use its data then. Only the end of the process is certain to stop it.
            fatal(e);
            throw;
        }
    }

    public void Dispose()
    {
        Node?.Dispose();
        Links?.Dispose();
    }
}
