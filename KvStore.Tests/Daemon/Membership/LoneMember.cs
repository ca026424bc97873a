using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Config;
using KvStore.Daemon.Diagnostics;
using KvStore.Daemon.Hosting;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Tests.Simulation;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Tests.Daemon.Membership;

/// <summary>The first of three members, in a directory of its own. The others are addresses.</summary>
internal static class LoneMember
{
    /// <summary>The configuration names another address than the cluster knows, so the node wants to tell the others.</summary>
    public static NodeLifecycle In(
        string directory, string address, string other, NodeMetrics metrics, Action<Exception> fatal, out KvdConfig config, IFileSystem? files = null)
    {
        config = KvdConfig.Load(new ConfigSources { Flags = [new("--data-dir", directory), new("--advertise", "host1:7400")] });
        files ??= new OsFileSystem();
        var incarnation = NodeIdentity.Open(files, directory, new Prng(1)).Incarnation;
        var self = SimCluster.Member(1) with { Address = address, Incarnation = incarnation };
        new ClusterFile(Topology.Form(1, 16, [self, SimCluster.Member(2) with { Address = other }, SimCluster.Member(3)]), new byte[ClusterFile.SecretBytes]).Write(files, directory);
        var lifecycle = new NodeLifecycle(config, SimCluster.SmallOptions, files, new SystemClock(), new EventLoops(1, fatal), new MetricsObserver(metrics), NullLogger.Instance, fatal);
        if (!lifecycle.TryTakePlace()) throw new InvalidOperationException("it is no member");
        return lifecycle;
    }
}
