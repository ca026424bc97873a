using System.Text.RegularExpressions;
using KvStore.Bench.Emulation;
using KvStore.Bench.Reports;
using KvStore.Protocol.Messages;
using KvStore.Tests.Processes;
using KvStore.Tests.Releases;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>The guarantees for bursts, under overload, and with a disk that hangs.</summary>
internal sealed class OverloadPart : IPart
{
    private const double MaxBurstRatio = 1.1;

    /// <summary>The ratio of one burst is too noisy for a check.</summary>
    private const int MinComparedBursts = 9;

    private static readonly (string Name, int Bytes)[] s_values = [("200b", 200), ("20kb", 20_000), ("1mb", 1_000_000)];

    private readonly Regex _scenes = new(Environment.GetEnvironmentVariable("KVD_SCENES") ?? "");
    private readonly Lazy<Task<EmulatedNetwork>> _network = new(EmulatedNetwork.CreateAsync);
    private readonly List<string> _summary = [];

    public TimeSpan TimeLimit => TimeSpan.FromMinutes(50);

    /// <summary>The native kvd of the newest release.</summary>
    private static string Baseline => Path.GetFullPath(
        Environment.GetEnvironmentVariable("KVD_BASELINE") ?? $"{QualifyCommand.Output}/boot/{Release.Newest}/kvd");

    public async Task RunAsync(Checks checks, string directory, CancellationToken stop)
    {
        NarrowDisks.PrepareEmulators();
        await RunLastingAsync(checks, stop);
        foreach (var listener in Target.Listeners)
        {
            await RunAsync($"goodput-{listener}", name => new CpuScene(checks, name, listener, false).RunAsync(stop));
            await RunAsync($"flows-cpu-{listener}", name => new CpuScene(checks, name, listener, true).RunAsync(stop));
            await RunAsync($"flows-disk-{listener}", name => FullMemtablesScene.RunAsync(checks, name, listener, stop));
        }

        await RunAsync("hung-disks", async _ => _summary.Add(await HungDisks.RunAsync(checks, directory, stop)));
        await RunAsync(
            NarrowLinkScene.Name, async _ => await NarrowLinkScene.RunAsync(checks, await _network.Value, stop));
        await RunAsync(
            GoClientScene.Name, async _ => await GoClientScene.RunAsync(checks, await _network.Value, directory, stop));
        await RunBurstsAsync(checks, stop);
        if ($"{_scenes}" != "") _summary.Add($"only the scenes '{_scenes}'");
        checks.Summary = string.Join("; ", _summary);
    }

    private Task RunAsync(string scene, Func<string, Task> run) =>
        _scenes.IsMatch(scene) ? run(scene) : Task.CompletedTask;

    private async Task RunLastingAsync(Checks checks, CancellationToken stop)
    {
        var scenes = (
            from listener in Target.Listeners
            from mode in (WriteMode[])[WriteMode.Strong, WriteMode.Fast]
            let name = $"lasting-{listener}-{mode}".ToLowerInvariant()
            where (listener, mode) != ("etcd", WriteMode.Fast) && _scenes.IsMatch(name)
            select (name, listener, mode)).ToList();
        if (scenes.Count == 0) return;
        using var cluster = new KvdCluster(ClusterOptions.Production);
        using var disks = new NarrowDisks(cluster);
        await disks.MountAsync();
        await using var tenants = await Tenants.CreateAsync(checks, cluster.Start(), stop);
        var answers = new List<string>();
        foreach (var (name, listener, mode) in scenes)
        {
            using var writer =
                await WriterGroup.ConnectAsync(listener, tenants.OneHost.Select(target => target with { Mode = mode }));
            var scene = new OverloadScene(checks, cluster, tenants, name, $"{Target.KeyspaceOf(listener)}{name}/");
            answers.AddRange(await scene.RunAsync(disks, writer, stop));
        }

        var refused = answers.Count(answer => answer == IHeavyWriter.Refused);
        _summary.Add($"{refused:N0} of {answers.Count:N0} puts refused");
    }

    /// <summary>Only three scenes share their clusters, because an emulated disk keeps its blocks in memory.</summary>
    private async Task RunBurstsAsync(Checks checks, CancellationToken stop)
    {
        var groups =
            from profile in (Profile?[])[null, Profile.Cloud, Profile.Sites]
            from listener in Target.Listeners
            from value in s_values
            let name = $"burst-{profile?.Name ?? "local"}-{listener}-{value.Name}"
            where _scenes.IsMatch(name)
            group new BurstScene(checks, name, listener, value.Bytes) by (profile, listener);
        var ratios = new List<double>();
        foreach (var scenes in groups)
        {
            var network = scenes.Key.profile is null ? null : await _network.Value;
            using var baseline = await OpenCluster.StartAsync(Baseline, network);
            using var current = await OpenCluster.StartAsync(KvdBinary.Path, network);
            await Task.WhenAll(baseline.RestAsync(stop), current.RestAsync(stop));
            Array.ForEach([baseline, current], cluster => cluster.Use(scenes.Key.profile ?? Profile.Instant));
            foreach (var scene in scenes)
                if (await scene.RunAsync(baseline, current, stop) is { } ratio) ratios.Add(ratio);
        }

        if (ratios.Count < MinComparedBursts) return;
        var median = Statistics.Median(ratios);
        checks.Check(
            $"the median burst takes at most {MaxBurstRatio} of the time ({median:F2})", median <= MaxBurstRatio);
        _summary.Add($"bursts take {median:F2} of the time of the release");
    }
}
