using System.Security.Cryptography;
using System.Text.Json;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Lifecycle;

/// <summary>This build as the older release of an upgrade. <see cref="Releases.RollingUpgradeTests"/> covers upgrades between real builds.</summary>
[TestFixture]
[NonParallelizable]
[Slow]
internal sealed class UpgradeTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private NewerRelease _newer = null!;

    [OneTimeSetUp]
    public void BuildTheNewerRelease() => _newer = new NewerRelease();

    [OneTimeTearDown]
    public void DeleteIt() => _newer.Dispose();

    [Test]
    public async Task Finalizing_an_upgrade_raises_the_feature_level_and_prevents_a_downgrade()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        await using (var load = await SteadyLoad.StartAsync(cluster, isLight: true))
        {
            foreach (var node in cluster.Nodes)
            {
                load.Restart(node, _newer.Program);
                if (node == cluster["n2"])
                    Eventually.Holds(() => Finalize(cluster),
                        end => end.Error.Contains("n3 runs an older release than other members", StringComparison.Ordinal));
            }

            // Until the level rises, a node can be downgraded.
            load.Restart(cluster["n1"], KvdBinary.Path);
            load.Restart(cluster["n1"], _newer.Program);

            var news = Eventually.Holds(() => Kvctl.Run(cluster.Endpoints, "cluster", "status", "--json"),
                status => status.Json.GetProperty("upgrade").GetString()?.Contains("everywhere", StringComparison.Ordinal) == true);
            news.Json.GetProperty("upgrade").GetString()
                .ShouldStartWith($"kvd {NewerRelease.Version} has run everywhere for less than an hour. "
                    + $"A downgrade to {FeatureLevel.Newest.Release} is possible for another 7 days.");
            Eventually.Holds(() => Finalize(cluster), end => end.ExitCode == 0); // The leader of partition 0 may not know the last node's release yet.
            Eventually.Holds(() => Kvctl.Run(cluster.Endpoints, "cluster", "status", "--json"),
                status => status.Json.GetProperty("feature_level").GetInt32() == NewerRelease.Level.Number)
                .Json.GetProperty("upgrade").ValueKind.ShouldBe(JsonValueKind.Null);
            load.Advance(1000);
        }

        var last = cluster["n3"];
        last.Stop().ShouldBe(0);
        var before = FilesOf(last);
        Refused(last).ShouldContain($"the cluster needs a newer release: install kvd {NewerRelease.Level.Release} or newer here");
        FilesOf(last).ShouldBe(before, "the old release changes nothing");
        last.Program = _newer.Program;
        last.Start();
        cluster.WaitUntilWritable();
        Kvctl.Run(cluster.Endpoints, "repair").Out.ShouldBe("All replicas of 16 partitions are identical and intact.\n");
        await ReplicaContents.EqualOnAll(cluster, Timeout);
    }

    /// <summary>The node's own disk does not forbid the release, because it predates the upgrade, like an old image.</summary>
    [Test]
    public void The_others_refuse_an_older_release_after_the_upgrade_is_finalized()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        foreach (var node in cluster.Nodes) cluster.Restart(node, _newer.Program);
        var old = cluster["n1"];
        var image = $"{old.DataDirectory}-image";
        old.Stop().ShouldBe(0);
        old.CopyDataTo(image);
        old.Start();
        Eventually.Holds(() => Finalize(cluster), end => end.ExitCode == 0);
        old.Stop().ShouldBe(0);
        Directory.Delete(old.DataDirectory, recursive: true);
        Directory.Move(image, old.DataDirectory);

        // A disk image has none of the signs of a cloned directory.
        File.Delete(Path.Combine(old.DataDirectory, "origin"));
        File.SetLastWriteTimeUtc(Path.Combine(old.DataDirectory, "identity"), DateTime.UtcNow);
        Refused(old).ShouldContain($"n1 runs an older release than this cluster allows: install kvd {NewerRelease.Level.Release} or newer there");

        // A new node with the old release is refused too.
        using var joining = new KvdProcess("n4", Path.GetDirectoryName(old.DataDirectory)!, KvdProcess.LongElectionTimeout);
        joining.Start();
        var invitation = KvdCluster.Retry(() => cluster["n2"].LocalSocket, "cluster", "invite", "--json").Json.GetProperty("invitation").GetString()!;
        Eventually.Holds(() => Kvctl.Join(joining.LocalSocket, invitation, "--timeout", "5s"),
            join => $"{join}".Contains($"install kvd {NewerRelease.Level.Release} or newer there", StringComparison.Ordinal));
    }

    [Test]
    public async Task Older_nodes_halt_at_an_unknown_entry_and_continue_when_they_are_upgraded()
    {
        using var cluster = new KvdCluster(ClusterOptions.Default);
        cluster.Restart(cluster["n1"], _newer.Program);
        KvdProcess[] older = [cluster["n2"], cluster["n3"]];
        var tag = TagLedBy(cluster, "n1");
        Put(cluster.Endpoints, $"{tag}before");
        Put(cluster.Endpoints, tag + NewerRelease.Careless);
        Put(cluster.Endpoints, $"{tag}after");

        foreach (var node in older)
        {
            StatusOf(cluster, node, "outdated");
            node.Log.ShouldContain($"this release does not know {NewerRelease.Unknown}: install the newer release");
            (await node.MetricAsync("kvd_partitions_halted")).ShouldBe(1);
            ReplicaOn(cluster, node, tag).GetProperty("what").GetString()!.ShouldContain(NewerRelease.Unknown);
        }

        Kvctl.Run(cluster.Endpoints, "cluster", "status").Out.ShouldContain("needs a newer release to continue in 1 partition");
        for (var i = 0; i < 16; i++) Put(older[i % 2].Endpoint, $"{i}");

        foreach (var node in older)
        {
            node.Stop().ShouldBe(0);
            node.Program = _newer.Program;
            node.Start();
            StatusOf(cluster, node, "up", "balancing");
        }

        (await ReplicaContents.EqualOnAll(cluster, Timeout)).Records.ShouldBe(19);
        foreach (var node in cluster.Nodes) (await node.MetricAsync("kvd_snapshot_installed_total")).ShouldBe(0, "the log has everything");
    }

    private static ProcessResult Finalize(KvdCluster cluster) => Kvctl.Run(cluster.Endpoints, "cluster", "finalize-upgrade");

    /// <summary>Starts the older release, waits until it exits, and returns its log.</summary>
    private static string Refused(KvdProcess node)
    {
        node.Program = KvdBinary.Path;
        node.Launch();
        Eventually.Holds(() => !node.IsRunning);
        node.ExitCode.ShouldBe(70);
        return node.Log;
    }

    private static string[] FilesOf(KvdProcess node) =>
    [
        .. Directory.EnumerateFiles(node.DataDirectory, "*", SearchOption.AllDirectories).Where(file => Path.GetFileName(file) != "lock")
            .Order(StringComparer.Ordinal)
            .Select(file => $"{file} {Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(file)))}"),
    ];

    /// <summary>Returns a hash tag that puts keys into a partition of that primary.</summary>
    private static string TagLedBy(KvdCluster cluster, string primary)
    {
        var tried = 0;
        return Eventually.Holds(
            () => $"{{{tried++}}}", tag => Kvctl.Run(cluster.Endpoints, "explain", tag, "--json").Json.GetProperty("primary").GetString() == primary);
    }

    private static void Put(string endpoints, string key)
    {
        var put = Kvctl.Run(endpoints, "put", key, "value", "--strong");
        put.ExitCode.ShouldBe(0, put.ToString());
    }

    private static JsonElement ReplicaOn(KvdCluster cluster, KvdProcess node, string key) =>
        Kvctl.Run(cluster.Endpoints, "explain", key, "--json").Json.GetProperty("nodes").EnumerateArray()
            .Single(replica => replica.GetProperty("name").GetString() == node.Name);

    private static void StatusOf(KvdCluster cluster, KvdProcess node, params string[] states) => Eventually.Holds(
        () => Kvctl.Run(cluster.Endpoints, "cluster", "status", "--json"),
        status => status.Json.GetProperty("nodes").EnumerateArray()
            .Any(n => n.GetProperty("name").GetString() == node.Name && states.Contains(n.GetProperty("state").GetString())));
}
