using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Daemon.Diagnostics;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Daemon.Peers;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Hosting;

/// <summary>Runs this process's node on real threads, with TCP links to its peers.</summary>
internal sealed class NodeRunner(string directory, NodeOptions options, IPlatform platform, EventLoops loops, INodeObserver observer, ILogger log)
    : INodeRunner
{
    /// <summary>A link is closed after a silence of this many timeouts, so never before the peer counts as down.</summary>
    private const int SilentTimeouts = 3;

    private KvNode? _node;

    /// <summary>Closes the detached node, which still writes to its store. Null if there is none.</summary>
    private Action? _close;

    public PeerLinks? Links { get; private set; }

    public KvNode? Node => Volatile.Read(ref _node);

    /// <summary>The counters of the closed nodes. A caller that reads this before <see cref="Node"/> never counts a node twice.</summary>
    public NodeTotals FormerTotals { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); } = NodeTotals.None;

    public void Open(NodeId self, NodeIdentity identity, ClusterFile cluster, NodeCallbacks callbacks)
    {
        try
        {
            var links = new PeerLinks(self, identity, cluster, loops, log, SilentTimeouts * options.TimeoutMs, new PeerTimeouts(options.TimeoutMs));
            var scheduler = new ThreadPoolScheduler(platform.Fatal, loops);
            var random = new Prng(platform.RandomNumber());
            var seams = new NodeSeams(platform.Files, platform.Clock, scheduler, links, new NodeLogger(log), observer, random, callbacks.Failed)
            {
                Secret = platform.RandomNumber(),
            };
            var opened = KvNode.Open(seams, options, identity, self, cluster.Topology, directory);
            callbacks.Opened(opened);
            var report = opened.WalReport;
            log.LogInformation(
                "log replayed: {Records} records, {Bytes} bytes, torn tail {Torn} bytes", report.RecordsRead, report.BytesRead, report.TornBytes);
            opened.Learned = callbacks.Learned;
            links.Attach(new OldCopyGuard(opened, callbacks.Failed));
            Links = links;
            Volatile.Write(ref _node, opened);
        }
        catch (Exception e) when (e is CorruptionException or DurableStateLostException { IsCorruption: true })
        {
            FormerTotals += NodeTotals.None with { Corruptions = 1 }; // No store has opened that could count it.
            throw;
        }
    }

    public void Start(bool withLinks)
    {
        if (withLinks) StartLinks();
        Node!.Start();
    }

    public void StartLinks() => Links?.Start();

    public void Adopt(ClusterFile cluster) => Links!.Adopt(cluster);

    public bool TryDetach(Action? beforeClose = null)
    {
        Links?.Dispose();
        Links = null;
        if (Interlocked.Exchange(ref _node, null) is not { } node) return false;
        _close = () =>
        {
            beforeClose?.Invoke();
            node.Dispose();
            FormerTotals += NodeTotals.Of(node);
        };
        return true;
    }

    public void Close()
    {
        try
        {
            Interlocked.Exchange(ref _close, null)?.Invoke();
        }
        catch (Exception e)
        {
            // Part of the node may still run and use the data directory. Only the end of the process is certain to stop it.
            platform.Fatal(e);
            throw;
        }
    }

    public void Dispose()
    {
        Node?.Dispose();
        Links?.Dispose();
    }
}
