using System.Text.Json;
using KvStore.Daemon.Backup;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Processes;
using KvStore.Tests.Processes.Tools;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>Data and snapshots that a release has stored open, whole, in this build.</summary>
[TestFixture]
[Parallelizable]
internal sealed class StoredDataTests
{
    [TestCaseSource(typeof(Release), nameof(Release.Compatible))]
    public async Task A_cluster_starts_on_the_directories_of_a_release(string commit)
    {
        using var cluster = new RecordedCluster(commit, isCopy: true);
        var (release, nodes) = (cluster.Release, cluster.Nodes);
        foreach (var node in nodes)
            StorageCommandTests.Kvd("storage", "verify", node.DataDirectory).ExitCode.ShouldBe(0);

        var etcd = $"127.0.0.1:{KvdBinary.FreePort()}";
        foreach (var node in nodes) node.Start(node == nodes[0] ? ["--etcd", etcd] : []);

        // Each node scans its own replicas, so the lagging one must catch up, and the fast write must reach the others.
        var expected = release.Acknowledged;
        foreach (var node in nodes)
        {
            Eventually.Holds(() => Kvctl.Run(node.Endpoint, "scan", "--nearest", "--json"), scan =>
                scan.ExitCode == 0 && StoredValue.Parse(scan.Out).SequenceEqual(expected));
            (await node.MetricAsync("kvd_corruptions_total")).ShouldBe(0);
        }

        KvdCluster.Retry(() => nodes[2].Endpoint, "put", "new", "value", "--strong");
        if (Release.WithHistories.Contains(commit)) CheckHistory(release.PathOf("key-history.json"), "versioned/", nodes[2]);
        if (Release.WithSites.Contains(commit)) CheckHistory(release.PathOf("manual-history.json"), "manual/", nodes[2]);
        if (Release.WithListeners.Contains(commit)) await CheckTokensLeasesAndHistoryAsync(release, nodes[0], etcd);
        if (Release.WithUndo.Contains(commit)) CheckReadPrefixesAndUndo(release, nodes[0]);
    }

    [TestCaseSource(typeof(Release), nameof(Release.All))]
    public void The_snapshot_of_a_release_is_restored(string commit)
    {
        using var release = new Release(commit);
        var (snapshot, expected) = (Release.SnapshotOf(commit), release.Committed);
        if (commit == Release.First)
        {
            (snapshot, expected) = (release.PathOf("converted.snapshot"), release.Acknowledged);
            var converted =
                StorageCommandTests.Kvd("storage", "convert", release.PathOf("n1"), release.PathOf("n2"), release.PathOf("n3"), "--to", snapshot, "--json");
            converted.Json.GetProperty("records").GetString().ShouldBe($"{expected.Count}");
        }

        using var cluster = new KvdCluster(new ClusterOptions { Partitions = 32 });
        var restored = Kvctl.Run(cluster.Endpoints, "snapshot", "restore", snapshot);
        restored.ExitCode.ShouldBe(0, restored.ToString());
        StoredValue.Parse(Kvctl.Run(cluster.Endpoints, "scan", "--quorum", "--json").Out).ShouldBe(expected);
    }

    [TestCaseSource(typeof(Release), nameof(Release.WithHistories))]
    public void Each_restore_point_of_a_release_has_its_records(string commit)
    {
        using var release = new Release(commit);
        CheckRestorePoints(release, "backups");
    }

    [TestCaseSource(typeof(Release), nameof(Release.WithUndo))]
    public void A_service_starts_in_an_outage_with_the_fallback_file_of_a_release(string commit)
    {
        using var release = new Release(commit);
        var service = Kvctl.Run(
            $"127.0.0.1:{KvdBinary.FreePort()}", "--token-file", release.PathOf("service.txt"), "--timeout", "500ms",
            "exec", "--env", "service/", "--fallback", release.PathOf("service.fallback"), "--", "printenv", "DB");
        (service.ExitCode, service.Out).ShouldBe((0, "saved\n"), $"{service}");
    }

    /// <summary>The remote lacks only the last increment.</summary>
    [TestCaseSource(typeof(Release), nameof(Release.WithSites))]
    [Slow]
    public void The_remote_copy_of_a_release_is_continued(string commit)
    {
        if (!SystemTool.Exists("rclone")) Assert.Ignore("rclone is not installed");
        using var release = new Release(commit);
        var backups = release.PathOf("backups");
        var state = CopyState.Read(backups).ShouldNotBeNull();
        (state.Remote, state.Keep, state.HasFailed, state.LastFiles.Count).ShouldBe(("vault:", 7, false, 1));
        state.CopiedMs.ShouldBePositive();

        var copy = new ProcessRunner(KvdBinary.Ctl, "snapshot", "copy", "--track", "--keep", "7", backups, "vault:", "--json")
        {
            Variables =
            {
                ["RCLONE_CONFIG"] = "/dev/null",
                ["RCLONE_CONFIG_VAULT_TYPE"] = "alias",
                ["RCLONE_CONFIG_VAULT_REMOTE"] = release.PathOf("remote"),
            },
        };
        JsonElement.Parse(copy.Output()).GetProperty("files").GetInt32().ShouldBe(1);
        CheckRestorePoints(release, "remote");
    }

    [TestCase("run --config /dev/null --listen 127.0.0.1:{0} --http 127.0.0.1:{1} --data-dir", "n1")]
    [TestCase("dev --listen 127.0.0.1:{0} --data-dir", "")]
    [TestCase("storage inspect", "n1")]
    [TestCase("storage verify", "n1")]
    public void A_directory_of_format_0_is_not_called_corrupt(string command, string directory)
    {
        using var release = new Release(Release.First);
        var before = release.Fingerprint();
        var result =
            StorageCommandTests.Kvd([.. string.Format(null, command, KvdBinary.FreePort(), KvdBinary.FreePort()).Split(' '), release.PathOf(directory)]);
        result.ExitCode.ShouldBe(70);
        result.Error.ShouldContain("kvd storage convert DIR... --to FILE");
        $"{result}".ShouldNotMatch("damaged|corrupt");
        release.Fingerprint().ShouldBe(before);
    }

    private static void CheckRestorePoints(Release release, string directory)
    {
        var points = Directory.GetFiles(release.PathOf("points"));
        points.Length.ShouldBe(3);
        foreach (var point in points)
        {
            var export = StorageCommandTests.Kvd("ctl", "snapshot", "export", release.PathOf(directory), "--at", Path.GetFileName(point));
            export.ExitCode.ShouldBe(0, export.ToString());
            StoredValue.Parse(export.Out).ShouldBe(StoredValue.Parse(File.ReadAllText(point)));
        }
    }

    /// <summary>Each change still has every field that the release showed, and a rollback can use it.</summary>
    private static void CheckHistory(string file, string prefix, KvdProcess node)
    {
        var recorded = File.ReadAllLines(file);
        var shown = KvdCluster.Retry(() => node.Endpoint, "history", "show", "--prefix", prefix, "--json").Out.TrimEnd().Split('\n');
        shown.Length.ShouldBe(recorded.Length);
        foreach (var (then, now) in recorded.Zip(shown)) FieldsOf(then).Except(FieldsOf(now)).ShouldBeEmpty();
        foreach (var place in (string[])["tables", "log"])
        {
            KvdCluster.Retry(() => node.Endpoint, "rollback", $"{prefix}{place}/deleted");
            Kvctl.Run(node.Endpoint, "get", $"{prefix}{place}/deleted", "--quorum").Out.ShouldBe("first\n");
        }

        static IEnumerable<string> FieldsOf(string line) => JsonElement.Parse(line).EnumerateObject().Select(field => $"{field}");
    }

    private static void CheckReadPrefixesAndUndo(Release release, KvdProcess node)
    {
        string[] commands = ["get tables/plain", "put tables/plain v", "get log/plain", "put own/key v"];
        string[] reader = ["--token-file", release.PathOf("reader.txt")];
        commands.Select(words => Kvctl.Run(node.Endpoint, [.. reader, .. words.Split(' ')]).ExitCode).ShouldBe([0, 7, 7, 0]);
        foreach (var place in (string[])["tables", "log"])
        {
            KvdCluster.Retry(() => node.LocalSocket, "undo", File.ReadAllText(release.PathOf($"undo-{place}.txt")).Trim());
            StoredValue.Parse(Kvctl.Run(node.Endpoint, "scan", $"undo/{place}/", "--quorum", "--json").Out)
                .ShouldBe([new StoredValue($"undo/{place}/REPLACED", "first")]);
        }
    }

    /// <summary>Expects what record.sh has written, also after the upgrade is final.</summary>
    private static async Task CheckTokensLeasesAndHistoryAsync(Release release, KvdProcess node, string etcd)
    {
        KvdCluster.Retry(() => node.LocalSocket, "cluster", "finalize-upgrade");
        Kvctl.Run(node.Endpoint, "--token-file", release.PathOf("token.txt"), "get", "tables/plain").ExitCode.ShouldBe(0);
        Kvctl.Run(node.Endpoint, "--token-file", release.PathOf("token.txt"), "get", "log/plain").ExitCode.ShouldBe(7);
        Kvctl.Run(node.Endpoint, "leases").Out.ShouldMatch(@"\nlock .* 720 h .* holder\n\{etcd} +0{15}7 +720 h ");

        using var http = new HttpClient();
        (await CallAsync("kv/range", """{"key":"YQ=="}""")).ShouldContain(
            """ "create_revision":"2","mod_revision":"4","version":"3" """.Trim());
        (await CallAsync("kv/range", """{"key":"YQ==","revision":2}""")).ShouldContain("compacted");
        (await CallAsync("lease/revoke", """{"ID":7}""")).ShouldContain("\"revision\":\"6\"");
        using var watch = BackgroundProcess.Kvctl(node.Endpoint, "watch", "{etcd}", "--from", "5");
        watch.Prints("delete").Out.ShouldMatch(@"^put\s+\{etcd}b.*\ndelete");

        async Task<string> CallAsync(string path, string json)
        {
            using var response = await http.PostAsync(new Uri($"http://{etcd}/v3/{path}"), new StringContent(json));
            return (await response.Content.ReadAsStringAsync()).Replace(" ", "", StringComparison.Ordinal);
        }
    }
}
