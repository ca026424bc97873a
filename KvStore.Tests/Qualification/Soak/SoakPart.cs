using System.Diagnostics;
using System.Text.Json;
using KvStore.Daemon.Config;
using KvStore.Tests.Processes;
using KvStore.Tests.Qualification.Clients;

namespace KvStore.Tests.Qualification.Soak;

/// <summary>Keys, leases, watches, connections and tokens come and go, and no process may keep growing.</summary>
internal sealed class SoakPart(int minutes) : IPart
{
    public const int FullMinutes = 90;

    private const double MiB = 1 << 20;

    /// <summary>The seconds between two rounds of each kind of work in churn.py.</summary>
    private static readonly (string Kind, double Period)[] s_work =
        [("keys", 0.2), ("abandoned", 0.6), ("locks", 1), ("gateway", 1), ("killed", 1.6), ("operator", 12)];

    public TimeSpan TimeLimit => TimeSpan.FromMinutes(minutes + 10);

    public async Task RunAsync(Checks checks, string directory, CancellationToken stop)
    {
        using var cluster = new KvdCluster(ClusterOptions.Production);
        var backups = Directory.CreateDirectory(cluster.PathOf("backups")).FullName;
        cluster.Variables[Settings.Snapshots.EnvironmentVariable] = backups;
        cluster.Start().Done("history", "enable", "config/");
        var access = new ClientAccess(cluster, cluster.OutputOf("token", "create", ClientAccess.Token, "--all-keys"));
        using var clients = new LongLivedClients(cluster, access);
        if (!clients.Check(checks, "at the start")) return;

        var output = Directory.CreateDirectory(QualifyCommand.Output).FullName;
        var path = $"{output}/soak-{DateTime.UtcNow:yyyyMMdd-HHmmss}.tsv";
        using var samples = new SoakSamples(path, 60 * minutes);
        checks.Log($"sizes are in MiB, and all samples go to {path}");
        if (minutes < FullMinutes)
            checks.Log("in a short run, the warm-up of the processes can fail the checks of memory");
        var schedule = s_work.Select(work => FormattableString.Invariant($"{work.Kind}={work.Period}"));
        string[] arguments = [cluster.Nodes[0].LocalSocket, backups, .. schedule];
        using (var churn = access.Start([.. ClientAccess.Python("Soak/churn.py"), .. arguments]))
            await ObserveAsync(checks, samples, cluster, clients, churn.Prints("\n"), stop);

        Judge(checks, samples, [.. cluster.Nodes.Select(node => node.Name)], clients);
        clients.Check(checks, "at the end");
        checks.Await(
            "the cluster is healthy", () => cluster.Operate("cluster", "status"), status => status.ExitCode == 0);
    }

    private async Task ObserveAsync(
        Checks checks, SoakSamples samples, KvdCluster cluster, LongLivedClients clients, BackgroundProcess churn,
        CancellationToken stop)
    {
        var time = Stopwatch.StartNew();
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1));
        var (ticks, minute, shownErrors) = (0, 0, 0);
        while (minute < minutes && await timer.WaitForNextTickAsync(stop))
        {
            samples.Second = Math.Round(time.Elapsed.TotalSeconds);

            // A node compacts its heap each minute. The mean of rarer readings would depend on their phase.
            foreach (var node in cluster.Nodes)
                if (node.IsRunning) SampleProcess(samples, node.Name, node.Id);
            if (++ticks % 10 != 0) continue;

            SampleWork(samples, churn);
            foreach (var node in cluster.Nodes) await SampleNodeAsync(samples, node);
            foreach (var (name, client) in clients.Processes)
                if (client.IsRunning) SampleProcess(samples, name, client.Id);
            if ((int)samples.Second / 60 == minute) continue;

            minute = (int)samples.Second / 60;
            foreach (var node in cluster.Nodes)
                checks.Log($"{minute,2} min  {node.Name}  {samples.Describe(node.Name)}");
            foreach (var (name, client) in clients.Processes)
                if (!client.IsRunning) checks.Log($"{name} has {client.Status()}");
            var errors = churn.Error.Split('\n')[..^1];
            foreach (var error in errors.Skip(shownErrors).Take(3)) checks.Log(error);
            shownErrors = errors.Length;
        }
    }

    private void Judge(Checks checks, SoakSamples samples, string[] nodes, LongLivedClients clients)
    {
        var verdict = new SoakVerdict(checks, samples);
        foreach (var node in nodes) verdict.CheckNode(node);
        foreach (var (kind, period) in s_work) verdict.CheckWork(kind, period);

        // The memory of etcdctl says nothing about kvd.
        foreach (var (name, client) in clients.Processes)
            if (checks.Check($"{name}: still runs", client.IsRunning, client.Error) && name != "etcdctl")
                verdict.CheckClient(name);
        var worst = nodes.Select(verdict.MemoryOf).MaxBy(memory => memory.RisePercent);
        var rounds = s_work.Sum(work => samples.Last(work.Kind, Measure.Succeeded));
        checks.Summary = $"{rounds:N0} rounds; the steepest node: "
            + $"{worst.RisePercent:+0.0;-0.0} % of {worst.Mean:F0} MiB in the last {minutes / 3.0:0.#} min";
    }

    private static void SampleWork(SoakSamples samples, BackgroundProcess churn)
    {
        if (!churn.IsRunning) throw new InvalidOperationException($"churn.py has {churn.Status()}: {churn.Error}");
        foreach (var kind in JsonElement.Parse(churn.Out.Split('\n')[^2]).EnumerateObject())
        {
            samples.Add(kind.Name, Measure.Succeeded, kind.Value[0].GetInt32());
            samples.Add(kind.Name, Measure.Failed, kind.Value[1].GetInt32());
        }
    }

    private static async Task SampleNodeAsync(SoakSamples samples, KvdProcess node)
    {
        if (!node.IsRunning) throw new InvalidOperationException($"{node.Name} has {node.Status()}");
        var metrics = await node.MetricsAsync("kvd_managed_heap_bytes", "kvd_memtable_bytes", "kvd_block_cache_bytes");
        samples.Add(node.Name, Measure.Heap, metrics[0] / MiB);
        samples.Add(node.Name, Measure.Memtable, metrics[1] / MiB);
        samples.Add(node.Name, Measure.Cache, metrics[2] / MiB);

        // Exists also reads the length, so the node may delete the file afterwards.
        var files = Directory.GetFiles(node.DataDirectory, "*", SearchOption.AllDirectories)
            .Select(path => new FileInfo(path)).Where(file => file.Exists).ToList();
        samples.Add(node.Name, Measure.Files, files.Count);
        foreach (var kind in files.GroupBy(file => file.Extension == ".wal" ? Measure.Wal : Measure.Disk))
            samples.Add(node.Name, kind.Key, kind.Sum(file => file.Length) / MiB);
    }

    private static void SampleProcess(SoakSamples samples, string name, int pid)
    {
        var usage = ProcessUsage.Of(pid);
        samples.Add(name, Measure.Rss, usage.ResidentMiB);
        samples.Add(name, Measure.RssAnon, usage.AnonymousMiB);
        samples.Add(name, Measure.Descriptors, usage.Descriptors);
        samples.Add(name, Measure.Threads, usage.Threads);
    }
}
