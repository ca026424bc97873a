using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Config;
using KvStore.Daemon.Diagnostics;
using KvStore.Daemon.Hosting;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Tests.Simulation;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Tests.Daemon.Membership;

/// <summary>The first of three members, in a directory of its own. The others are addresses.</summary>
internal static class LoneMember
{
    /// <summary>The configuration names another address than the cluster knows, so the node wants to tell the others.</summary>
    public static NodeLifecycle In(
        string directory, string address, string other, NodeMetrics metrics, Action<Exception> fatal, out KvdConfig config, IFileSystem? files = null,
        Action<NodeRunner>? created = null)
    {
        config = KvdConfig.Load(new ConfigSources { Flags = [new("--data-dir", directory), new("--advertise", "host1:7400")] });
        files ??= new OsFileSystem();
        var incarnation = NodeIdentity.Open(files, directory, new Prng(1)).Incarnation;
        var self = SimCluster.Member(1) with { Address = address, Incarnation = incarnation };
        var topology = Topology.Form(1, 16, [self, SimCluster.Member(2) with { Address = other }, SimCluster.Member(3)]);
        new ClusterFile(topology, new byte[ClusterFile.SecretBytes]).Write(files, directory);
        var platform = new OsPlatform(config, files, new SystemClock(), fatal);
        var observer = new MetricsObserver(metrics, new RequestSampler(new SystemClock()), traces: null);
        var runner = new NodeRunner(directory, SimCluster.SmallOptions, platform, new EventLoops(1, fatal), observer, NullLogger.Instance);
        created?.Invoke(runner);
        var lifecycle = new NodeLifecycle(config, SimCluster.SmallOptions, platform, runner, NullLogger.Instance);
        if (!lifecycle.TryFindSelf()) throw new InvalidOperationException("it is no member");
        return lifecycle;
    }

    /// <summary>Returns the real platform with the default settings.</summary>
    public static OsPlatform Platform(IFileSystem? files = null) =>
        new(KvdConfig.Load(new ConfigSources()), files ?? new OsFileSystem(), new SystemClock(), _ => { });
}
