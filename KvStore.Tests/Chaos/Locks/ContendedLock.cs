using System.Diagnostics;
using System.Globalization;
using KvStore.Tests.Chaos.Network;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;

namespace KvStore.Tests.Chaos.Locks;

/// <summary>
/// A lock, and a real <c>kvctl lock</c> on each of two hosts. Each starts again when it ends, as with <c>Restart=always</c>. They share the network of a
/// node, so a cut of that node also cuts them.
/// </summary>
/// <param name="log">Receives the error output of kvctl. It must be thread-safe.</param>
internal sealed class ContendedLock(int number, ChaosCluster cluster, string directory, ChaosJournal journal, TextWriter log)
{
    public const int TtlSeconds = 6;

    private const int LockLost = 11;
    private static readonly TimeSpan s_restartPeriod = TimeSpan.FromMilliseconds(500);

    private readonly Lock _gate = new();
    private readonly List<CommandCopy> _running = [];
    private ulong _lastFence;

    public string Key { get; } = $"{{service{number}}}/lock";

    /// <summary>The key of the fenced writes, whose value is the writer's fencing token.</summary>
    public string FencedKey { get; } = $"{{service{number}}}/data";

    public int Starts { get; private set; }

    /// <summary>How often a copy started while a paused one still existed.</summary>
    public int Overlaps { get; private set; }

    /// <summary>The copies that have not ended, the oldest first.</summary>
    public IReadOnlyList<CommandCopy> Running
    {
        get
        {
            lock (_gate) return [.. _running];
        }
    }

    public Task RunAsync(CancellationToken stop) => Task.WhenAll(ContendAsync(number, stop), ContendAsync(number + 1, stop));

    private async Task ContendAsync(int hostIndex, CancellationToken stop)
    {
        var host = cluster.Nodes[hostIndex % cluster.Nodes.Count];
        using var pace = new PeriodicTimer(s_restartPeriod);
        while (!stop.IsCancellationRequested)
        {
            await RunKvctlAsync(host, stop);
            await pace.WaitForNextTickAsync(CancellationToken.None);
        }
    }

    private async Task RunKvctlAsync(ChaosNode host, CancellationToken stop)
    {
        using var kvctl = Start(host);
        await using var end = stop.Register(() => kvctl.Kill());
        CommandCopy? copy = null;
        while (await kvctl.StandardOutput.ReadLineAsync(CancellationToken.None) is { } line)
        {
            var words = line.Split(' ');
            var first = int.Parse(words[1], CultureInfo.InvariantCulture);
            if (copy is not null) copy.OnWritten(first);
            else OnStart(copy = new CommandCopy(kvctl, first, ulong.Parse(words[2], CultureInfo.InvariantCulture)), isAlone: words[0] == "alone");
        }

        await kvctl.WaitForExitAsync(CancellationToken.None);
        log.WriteLine($"{journal.Seconds} {Key} on {host.Name}: exit status {kvctl.ExitCode}");
        if (kvctl.ExitCode != LockLost && copy is not { Fault: HolderFault.Kill } && !stop.IsCancellationRequested)
            journal.Problem("exit-status", $"kvctl lock {Key} on {host.Name} ended with {kvctl.ExitCode}; only a lost lock may end it");
        if (copy is null) return;
        lock (_gate) _running.Remove(copy);
        copy.OnExit(kvctl.ExitCode);
    }

    /// <summary>The commands of every other lock ignore SIGTERM, so that kvctl has to kill them in time.</summary>
    private Process Start(ChaosNode host)
    {
        string[] arguments =
        [
            $"--net={Wire.NamespacePathOf(host.Number)}", KvdBinary.Ctl, "lock", Key, "--ttl", $"{TtlSeconds}s", "--",
            Path.Combine(SourceFiles.Root, "KvStore.Tests", "Chaos", "Locks", "command.sh"), Path.Combine(directory, $"service{number}.flock"),
            KvdBinary.Ctl, FencedKey, number % 2 == 0 ? "ignores" : "obeys",
        ];
        var start = new ProcessStartInfo("nsenter", arguments) { RedirectStandardInput = true, RedirectStandardOutput = true, RedirectStandardError = true };
        start.Environment["KVCTL_ENDPOINTS"] = string.Join(',', cluster.Endpoints);
        var kvctl = Process.Start(start)!;
        kvctl.ErrorDataReceived += (_, line) =>
        {
            if (line.Data is { } text) log.WriteLine($"{journal.Seconds} {Key} on {host.Name}: {text}");
        };
        kvctl.BeginErrorReadLine();
        return kvctl;
    }

    private void OnStart(CommandCopy copy, bool isAlone)
    {
        lock (_gate)
        {
            log.WriteLine($"{journal.Seconds} {Key}: {copy} starts");
            if (!isAlone && _running.Any(other => other.Fault == HolderFault.Pause)) Overlaps++;
            else if (!isAlone) journal.Problem("locks", $"{Key}: {copy} started while another copy ran, though no holder was paused");
            if (copy.Fence <= _lastFence) journal.Problem("fencing", $"{Key}: {copy} started after a copy with the token {_lastFence}");
            _lastFence = copy.Fence;
            _running.Add(copy);
            Starts++;
        }
    }
}
