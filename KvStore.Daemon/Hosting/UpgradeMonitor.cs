using System.ComponentModel;
using System.Diagnostics;
using KvStore.Core.Health;
using KvStore.Daemon.Config;
using KvStore.Daemon.Membership.Lifecycle;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Hosting;

/// <summary>The executable or one of its libraries was replaced on disk. The process exits, and systemd starts the new one.</summary>
internal sealed class ProgramReplacedException() : Exception("its program was replaced, and it starts again");

/// <summary>
/// Restarts this node after an upgrade, one member at a time (<see cref="RestartTurn"/>). So clients are unaffected even if all hosts are upgraded at once.
/// </summary>
/// <param name="sources">The configuration sources of this process.</param>
internal sealed class UpgradeMonitor(NodeLifecycle lifecycle, ConfigSources sources, ILogger log) : IDisposable
{
    private static readonly TimeSpan s_every = TimeSpan.FromSeconds(1);

    /// <summary>The delay before a restart. The package manager may still be at work, and the other members must have learned that this node waits.</summary>
    private static readonly TimeSpan s_notice = TimeSpan.FromSeconds(10);

    /// <summary>The time until a program that did not start is tried again. Other nodes may restart meanwhile.</summary>
    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(1);

    private readonly CancellationTokenSource _stop = new();

    /// <summary>The path is read at the start, because the kernel marks it as deleted after an upgrade.</summary>
    private readonly string _program = Environment.ProcessPath!;

    /// <summary>Returns when the node has to end, or is told to stop.</summary>
    /// <param name="end">Shuts this process down gracefully.</param>
    public async Task WatchAsync(Action<Exception> end)
    {
        while (!IsReplaced(Maps()))
            if (await IsStoppedAfter(s_notice)) return;
        log.LogInformation("the program of this node was replaced: it restarts when the cluster can do without it");
        while (true)
        {
            var since = Stopwatch.GetTimestamp();
            while (Stopwatch.GetElapsedTime(since) < s_notice || !IsItsTurn())
            {
                lifecycle.Node?.AwaitRestart(true);
                if (await IsStoppedAfter(s_every)) return;
            }

            var blockedReason = BlockedReasonTo(_program, TrialOf(sources));
            if (blockedReason is null && IsItsTurn())
            {
                end(new ProgramReplacedException());
                return;
            }

            if (blockedReason is null) continue;
            lifecycle.Node?.AwaitRestart(false);
            log.LogWarning("the new program does not start: {Reason}. This node keeps running the old one, and retries in 1 min", blockedReason);
            if (await IsStoppedAfter(s_timeout)) return;
        }
    }

    public void Dispose() => _stop.Cancel();

    private async Task<bool> IsStoppedAfter(TimeSpan time)
    {
        await Task.Delay(time, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return _stop.IsCancellationRequested;
    }

    /// <summary>Empty if this process has no free file descriptor. The next poll tries again.</summary>
    private static string[] Maps()
    {
        try
        {
            return InputFile.ReadLines("/proc/self/maps");
        }
        catch (IOException)
        {
            return [];
        }
    }

    /// <summary>Whether the file behind an executable mapping was deleted. Code that the runtime compiles has never been a file.</summary>
    /// <param name="maps">The lines of proc_pid_maps(5).</param>
    public static bool IsReplaced(IEnumerable<string> maps) => maps.Any(line =>
        line.EndsWith(" (deleted)", StringComparison.Ordinal) && line.Contains(" r-xp ", StringComparison.Ordinal)
        && !line.Contains(" /memfd:", StringComparison.Ordinal));

    /// <summary>
    /// The new program reads the configuration of this process. It names the file, because otherwise it would look for the variables of the service, too: this
    /// process has them already, and may not be allowed to read where they come from.
    /// </summary>
    internal static IReadOnlyList<string> TrialOf(ConfigSources sources)
    {
        var file = sources.File ?? (File.Exists(sources.DefaultFile) ? sources.DefaultFile : null);
        string[] config = file is null ? [] : ["--config", file];
        return ["check-config", .. config, .. sources.Flags.SelectMany(flag => (string[])[flag.Key, flag.Value])];
    }

    /// <summary>
    /// Why a program would not run: it may be incomplete, be built for another processor, lack a library, or refuse the configuration. Null if it would run.
    /// systemd does not restart a node whose configuration is wrong.
    /// </summary>
    internal static string? BlockedReasonTo(string program, IReadOnlyList<string> trial)
    {
        try
        {
            using var process = ChildEnvironment.Start(program, trial);
            if (process.WaitForExit(s_notice)) return process.ExitCode == 0 ? null : $"{process.StandardError.ReadToEnd().Trim()} (status {process.ExitCode})";
            process.Kill();
            return $"'{program} {trial[0]}' does not end";
        }
        catch (Exception e) when (e is Win32Exception or IOException or InvalidOperationException)
        {
            return e.Message;
        }
    }

    /// <summary>A node that takes part in no cluster need not wait.</summary>
    private bool IsItsTurn() => lifecycle.Node is { } node
        ? node.Health is { } health && RestartTurn.IsOf(lifecycle.Self.Value, health)
        : lifecycle.Cluster is null || lifecycle.QuarantineReason.Length > 0;
}
