using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Recovery;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Config;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>The data directory of a node that does not run: what is left there, and the rescue that may be under way.</summary>
internal sealed class OfflineData(KvdConfig config, NodeOptions options, IFileSystem files, IClock clock, ILogger log, Action<Exception> fatal)
{
    /// <summary>A damaged store has nothing to offer. But if the last rescue relied on it, the next one must not give it up without a word.</summary>
    /// <param name="quarantineReason">Why the node stands still.</param>
    /// <exception cref="KvException">The last rescue relied on the store, and it is damaged.</exception>
    public IReadOnlyList<SurvivingReplica> LookAt(string quarantineReason)
    {
        try
        {
            return OfflineReplicas.LookAt(files, config.DataDirectory);
        }
        catch (CorruptionException corruption)
        {
            if (ForcedRecoveryOrder.IsPending(files, config.DataDirectory)) throw new KvException(KvError.Unavailable, $"{config.NodeName} stands still: {quarantineReason}");
            log.LogWarning("nothing can be rescued from this node: {Damage}", corruption.Message);
            return [];
        }
    }

    /// <summary>Does what an operator wanted who rescued the cluster, if anything is left to do. Returns why it was given up, or null.</summary>
    /// <exception cref="IOException">The data cannot be used.</exception>
    public IOException? FinishForcedRecovery()
    {
        try
        {
            StartReserve.Release(files, config.DataDirectory);
            ForcedRecoveryOrder.Finish(files, config.DataDirectory, () => new OfflineReplicas(files, config.DataDirectory, options, new ThreadPoolScheduler(fatal), clock));
            return null;
        }
        catch (IOException e)
        {
            if (!ForcedRecoveryOrder.TryWithdraw(files, config.DataDirectory, e)) throw;
            log.LogCritical("the cluster could not be rescued with this node, which goes on as before: {Reason}", e.Message);
            return e;
        }
    }
}
