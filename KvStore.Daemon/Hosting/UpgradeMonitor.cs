using System.ComponentModel;
using System.Diagnostics;
using KvStore.Daemon.Config;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Protocol.Health;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Hosting;

/// <summary>The file of this program, or of a library that it uses, is another one now. The process ends, and systemd starts the new one.</summary>
internal sealed class ProgramReplacedException() : Exception("its program was replaced, and it starts again");

/// <summary>
/// Restarts this node after an upgrade, when it is its turn (<see cref="RestartTurn"/>). So nobody notices if all hosts are upgraded at the same time.
/// </summary>
/// <param name="sources">With which this process was started.</param>
internal sealed class UpgradeMonitor(NodeLifecycle lifecycle, ConfigSources sources, ILogger log) : IDisposable
{
    private static readonly TimeSpan s_every = TimeSpan.FromSeconds(1);

    /// <summary>The package manager may still be at work, and the others must have heard that this node waits.</summary>
    private static readonly TimeSpan s_notice = TimeSpan.FromSeconds(10);

    /// <summary>Until the next trial of a program that did not start. Meanwhile, other nodes have their turn.</summary>
    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(1);

    private readonly CancellationTokenSource _stop = new();

    /// <summary>Afterwards, the kernel calls it deleted.</summary>
    private readonly string _program = Environment.ProcessPath!;

    /// <summary>Returns when the node has to end, or is told to stop.</summary>
    /// <param name="end">Ends this process in good order.</param>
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
            log.LogWarning("the new program does not start here, so this node goes on with the old one, and tries again in a minute: {Obstacle}", blockedReason);
            if (await IsStoppedAfter(s_timeout)) return;
        }
    }

    public void Dispose() => _stop.Cancel();

    private async Task<bool> IsStoppedAfter(TimeSpan time)
    {
        await Task.Delay(time, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return _stop.IsCancellationRequested;
    }

    /// <summary>Empty if this process gets no descriptor for them now: then it looks again later.</summary>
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

    /// <summary>Whether the file of code that runs here is gone. What the runtime compiles itself has never been a file.</summary>
    /// <param name="maps">As in proc_pid_maps(5).</param>
    public static bool IsReplaced(IEnumerable<string> maps) => maps.Any(line =>
        line.EndsWith(" (deleted)", StringComparison.Ordinal) && line.Contains(" r-xp ", StringComparison.Ordinal) && !line.Contains(" /memfd:", StringComparison.Ordinal));

    /// <summary>
    /// The new program reads the configuration of this process. It names the file, because otherwise it would look for the variables of the service, too: this
    /// process has them already, and may not be allowed to read where they come from.
    /// </summary>
    internal static IReadOnlyList<string> TrialOf(ConfigSources sources)
    {
        var file = sources.File ?? (File.Exists(sources.DefaultFile) ? sources.DefaultFile : null);
        return ["check-config", .. file is null ? Array.Empty<string>() : ["--config", file], .. sources.Flags.SelectMany(flag => (string[])[flag.Key, flag.Value])];
    }

    /// <summary>
    /// Why a program would not run: it may be incomplete, for another processor, lack a library, or refuse the configuration. Null if it would. systemd does not
    /// start a node again whose configuration is wrong.
    /// </summary>
    internal static string? BlockedReasonTo(string program, IReadOnlyList<string> trial)
    {
        try
        {
            using var process = Process.Start(new ProcessStartInfo(program, trial) { RedirectStandardOutput = true, RedirectStandardError = true })!;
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
