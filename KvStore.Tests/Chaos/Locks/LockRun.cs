using System.Diagnostics;
using KvStore.Core.Primitives;
using KvStore.Protocol.Client;
using KvStore.Tests.Chaos.Coordination;
using KvStore.Tests.Chaos.Load;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Chaos.Runs;
using KvStore.Tests.Processes;

namespace KvStore.Tests.Chaos.Locks;

/// <summary>
/// The sequence <c>locks</c>. Commands run under real <c>kvctl lock</c> processes, first through operations that must cost no lock, then through faults.
/// Watchers run throughout, and at the end go through a forced recovery.
/// </summary>
internal sealed class LockRun(ChaosCluster cluster, ChaosNemesis nemesis, WatchLoad watches, string directory, ChaosJournal journal, CancellationToken stop)
{
    private const int ImportedRecords = 50_000;
    private const int HealthyWithinSeconds = 60;
    private static readonly string[] s_checks =
        ["locks", "fencing", "handover", "kept-locks", "exit-status", "watch", "clients", "nodes", "damage", "recovery"];

    private string Endpoints => string.Join(',', cluster.Endpoints);

    /// <param name="stop">Ends the run after the present fault.</param>
    /// <returns>Whether all checks passed.</returns>
    public static async Task<bool> RunAsync(ChaosOptions options, string directory, TextWriter output, CancellationToken stop)
    {
        await using var journalFile = new StreamWriter(Path.Combine(Directory.CreateDirectory(Path.Combine(directory, "logs")).FullName, "journal.txt"));
        var (journal, random) = (new ChaosJournal(output, journalFile), new Prng(options.Seed));
        using var cluster = new ChaosCluster(options.Nodes, options.Partitions, directory, random.Fork(), journal);
        cluster.Form();
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = cluster.Endpoints, Name = "chaos" }, CancellationToken.None);
        var availability = new Availability(StrongProbe.Probes, journal.NowNs);
        var nemesis = new ChaosNemesis(
            cluster, new ChaosPlan(options, options.Nodes, random.Fork()), client, new Membership(cluster, client, journal, _ => { }), availability, journal);
        using var probing = new CancellationTokenSource();
        var probe = new StrongProbe(client, cluster.Partitions, availability, journal).RunAsync(probing.Token);
        await using var watches = new WatchLoad(client, cluster.Partitions, journal, random.Fork());
        watches.Watch(client, WatchLoad.Prefix);

        var run = new LockRun(cluster, nemesis, watches, directory, journal, stop);
        var summary = await run.RunLocksAsync(new LockPlan(options.Rounds), client);
        await probing.CancelAsync();
        await probe;
        if (!stop.IsCancellationRequested) await run.ForceRecoveryAsync();
        output.WriteLine($"\n{summary}\n{watches.Summary}\n\n{ChaosReport.Verdict(options, s_checks, journal.Problems)}");
        return journal.Problems.Count == 0;
    }

    private async Task<string> RunLocksAsync(LockPlan plan, KvClient client)
    {
        await using var fleet = new LockFleet(plan.Locks, cluster, client, directory, journal);
        await fleet.SettleAsync();
        await KeepLocksAsync(fleet, "a rolling restart", RestartAll);
        await KeepLocksAsync(fleet, "a full disk", () => nemesis.Bring([new ChaosFault(ChaosFaultKind.DiskFullOnAll, LockPlan.LongMs, 1, 0)], stop));
        await KeepLocksAsync(fleet, "a bulk import", Import);
        var faults = 0;
        foreach (var fault in plan.Faults.TakeWhile(_ => !stop.IsCancellationRequested))
        {
            await InjectAsync(fleet, fault);
            journal.Say($"each lock has one holder; {++faults * plan.Locks} lock-rounds and {fleet.Handovers} handovers so far");
        }

        return $"{plan.Locks} locks with a lease of {ContendedLock.TtlSeconds} s went through {faults} faults together: {faults * plan.Locks} lock-rounds\n"
            + fleet.Summary;
    }

    private async Task InjectAsync(LockFleet fleet, LockFault fault)
    {
        if (fault.Holders != HolderFault.None)
        {
            journal.Say($"FAULT {fault.Holders.ToString().ToLowerInvariant()}-holders");
            foreach (var holder in fleet.Holders) holder.Inject(fault.Holders);
        }

        if (fault.Nodes.Length > 0) nemesis.Bring(fault.Nodes, stop);
        await watches.CompareAsync();
        await fleet.ResumeAsync();
        await fleet.SettleAsync();
    }

    /// <summary>Repeats the operation for longer than a lease, so that the holders depend on renewals during it.</summary>
    private async Task KeepLocksAsync(LockFleet fleet, string name, Action operation)
    {
        var (holders, watch) = (fleet.Holders.ToList(), Stopwatch.StartNew());
        while (watch.Elapsed.TotalSeconds < ContendedLock.TtlSeconds && !stop.IsCancellationRequested) operation();
        await fleet.SettleAsync();
        var lost = holders.Except(fleet.Holders).Count();
        if (lost == 0) journal.Say($"{name} cost no lock");
        else journal.Problem("kept-locks", $"{name} cost {lost} of {holders.Count} locks");
        await watches.CompareAsync();
    }

    private void RestartAll()
    {
        foreach (var node in cluster.Nodes)
        {
            nemesis.Bring([new ChaosFault(ChaosFaultKind.Restart, 0, node.Number, 0)], stop);
            Eventually.Holds(() => Kvctl.Run(node.Endpoint, "cluster", "status", "--json"), KvdCluster.IsWritable, TimeSpan.FromSeconds(HealthyWithinSeconds));
        }
    }

    private void Import()
    {
        var (file, value) = (Path.Combine(directory, "import.jsonl"), new string('v', 200));
        File.WriteAllLines(file, Enumerable.Range(0, ImportedRecords).Select(i => $$"""{"key":"import/{{i}}","value":"{{value}}"}"""));
        if (Kvctl.Run(Endpoints, "import", file) is { ExitCode: not 0 } failed) journal.Problem("clients", $"the import fails: {failed}");
    }

    /// <summary>The survivor is cut off first, so the recovery loses changes that the watcher has seen.</summary>
    private async Task ForceRecoveryAsync()
    {
        var (survivor, lost) = (cluster.Nodes[0], cluster.Nodes.Skip(1).ToList());
        journal.Say($"FAULT {survivor.Name} is cut off, then the others are lost, and it recovers alone");
        foreach (var node in lost) cluster.Wire.Links.Cut(node.Number, survivor.Number);
        await watches.AwaitChangesAsync();
        await watches.StopWritingAsync();
        watches.AllowRollback();
        foreach (var node in lost) node.Hold();
        string[] recover = ["cluster", "recover", .. lost.SelectMany(node => (string[])["--lost", node.Name]), "--yes"];
        Eventually.Holds(() => Kvctl.Run(survivor.LocalSocket, recover), result => result.ExitCode == 0, TimeSpan.FromSeconds(HealthyWithinSeconds));
        if (await watches.CompareAsync()) journal.Say("after the forced recovery, each watcher's copy equals a quorum scan");
    }
}
