using System.Runtime.InteropServices;
using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Config;
using KvStore.Daemon.Diagnostics;
using KvStore.Daemon.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Commands;

/// <summary>`kvd run`: one node as a service, under Microsoft.Extensions.Hosting for its logging and its lifetime.</summary>
internal static class RunCommand
{
    public static int Run(ConfigSources sources)
    {
        KvdConfig? config = null;
        try
        {
            config = KvdConfig.Load(sources);
            using var allocators = new Allocators();
            ConvertCommand.RequireCurrentFormat(config.DataDirectory);
            UpgradeGuard.Check(config);
            using var host = ServiceHost.Build();
            var log = host.Services.GetRequiredService<ILoggerFactory>().CreateLogger("kvd");
            if (MemoryLimit.Divisor > 1)
                log.LogInformation("this process may use only {MiB} MiB of memory, so it has smaller default budgets", MemoryLimit.Bytes >> 20);
            using var notifier = SystemdNotifier.FromEnvironment(ConfigSources.ProcessEnvironment(), log);
            var failure = new FailureLatch(log, host.Services.GetRequiredService<IHostApplicationLifetime>());
            using var node = new NodeHost(
                config, OptionsOf(config), log, failure.Report, JournalStream.IsStandardError);
            using var reload = PosixSignalRegistration.Create(PosixSignal.SIGHUP, signal =>
            {
                signal.Cancel = true;
                log.LogInformation("SIGHUP ignored: settings change only with a restart");
            });
            using (PosixSignalRegistration.Create(PosixSignal.SIGTERM, _ => node.EndWhileStarting()))
            {
                node.Start();
                StartUnlessFailed(host, failure);
            }

            notifier.Ready();
            notifier.StartWatchdog(() => node.IsLive);
            using var program = new UpgradeMonitor(node.Lifecycle, sources, log);
            if (notifier.IsService) _ = program.WatchAsync(failure.Report);
            host.WaitForShutdown();
            notifier.Stopping();
            // Nothing more is flushed, so a write that is not durable stays unacknowledged.
            if (failure.Cause is { } cause && !FailureLatch.IsOrderly(cause)) Environment.Exit(DaemonCommands.ExitCodeOf(cause));
            node.Stop();
            return failure.Cause is { } orderly ? DaemonCommands.ExitCodeOf(orderly) : 0;
        }
        catch (DiskException error) when (config is not null)
        {
            return DaemonCommands.ExitCodeOf(DirectoryAccess.Explain(
                error, config.DataDirectory, Environment.UserName, sources.Environment.GetValueOrDefault(DirectoryAccess.StateDirectoryVariable, "")));
        }
        catch (Exception error)
        {
            return DaemonCommands.ExitCodeOf(error);
        }
    }

    /// <summary>The other nodes may have refused this one already.</summary>
    private static void StartUnlessFailed(IHost host, FailureLatch failure)
    {
        try
        {
            host.Start();
        }
        catch (OperationCanceledException) when (failure.Cause is not null)
        {
            Environment.Exit(DaemonCommands.ExitCodeOf(failure.Cause));
        }
    }

    public static NodeOptions OptionsOf(KvdConfig config) => new()
    {
        HeartbeatMs = config.HeartbeatMs,
        TimeoutMs = config.TimeoutMs,
        MaxClockSkewMs = config.MaxClockSkewMs,
        DeadNodeTimeoutMs = config.DeadNodeTimeoutMs,
        TombstoneMs = config.TombstoneDays * 24L * 3_600_000,
        MemTableBytes = config.MemTableBytes,
        BlockCacheBytes = config.BlockCacheBytes,
        FeedBytes = new NodeOptions().FeedBytes / MemoryLimit.Divisor,
        WatchBytes = new NodeOptions().WatchBytes / MemoryLimit.Divisor,
        MemoryDivisor = MemoryLimit.Divisor,
        WalRetentionBytes = config.WalRetentionBytes,
        WalSegmentBytes = config.WalSegmentBytes,
        MaxGroupUncommittedBytes = config.MaxPartitionUncommittedBytes,
        MaxNodeUncommittedBytes = config.MaxUncommittedBytes,
        MoveRate = config.MoveRate,
        EtcdHistoryMs = config.EtcdHistoryMs,
        ScrubIntervalMs = config.ScrubIntervalMs,
        ScrubRate = config.ScrubRate,
        SlowRequestMs = config.SlowRequestMs,
        EtcdListen = $"{config.Etcd}",
        Zone = config.Zone,
    };
}

/// <summary>
/// The first thing that made a node untrustworthy. Nothing is flushed or handed over after it: what is not durable by now must not be
/// acknowledged any more, so the process ends at once if the ordinary way out takes too long.
/// </summary>
internal sealed class FailureLatch(ILogger log, IHostApplicationLifetime lifetime)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);
    private Exception? _cause;

    public Exception? Cause => Volatile.Read(ref _cause);

    /// <summary>Whether the cause is a planned stop, in which the node shuts down gracefully.</summary>
    public static bool IsOrderly(Exception cause) => cause is RemovedException or ProgramReplacedException;

    public void Report(Exception cause)
    {
        if (Interlocked.CompareExchange(ref _cause, cause, null) is not null) return;
        if (IsOrderly(cause))
        {
            // The node stops as it does on SIGTERM.
            log.LogInformation("node is shutting down: {Reason}", cause.Message);
        }
        else
        {
            log.LogCritical(DaemonCommands.IsExplained(cause) ? null : cause, "node is shutting down: {Reason}", cause.Message);
            _ = EndAsync(cause);
        }

        lifetime.StopApplication();
    }

    // Not a Timer: one that nothing refers to may be collected, and would then never fire.
    private static async Task EndAsync(Exception cause)
    {
        await Task.Delay(Timeout);
        Environment.Exit(DaemonCommands.ExitCodeOf(cause));
    }
}
