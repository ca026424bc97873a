using System.Text;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Tools;

/// <summary>The data of one real cluster is saved to a file and restored into another one.</summary>
[TestFixture]
[NonParallelizable]
internal sealed class SnapshotTests
{
    private const int Records = 3_000;
    private const string Later = "2099-12-24T18:00:00.123Z";

    private string _directory = null!;
    private KvdCluster _old = null!;
    private KvdCluster _new = null!;

    [OneTimeSetUp]
    public void Start()
    {
        _directory = Directory.CreateTempSubdirectory("kvd-snapshot-").FullName;
        _old = new KvdCluster(ClusterOptions.Failover);
        _new = new KvdCluster(ClusterOptions.Failover with { Partitions = 64 });
    }

    [OneTimeTearDown]
    public void Stop()
    {
        _new.Dispose();
        _old.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    /// <summary>Runs first, because the other tests add records to the clusters.</summary>
    [Test]
    [RunsFirst]
    public void A_snapshot_brings_everything_into_a_cluster_with_other_partitions()
    {
        var lines = string.Concat(Enumerable.Range(0, Records).Select(Line));
        Import(_old, Encoding.UTF8.GetBytes(lines)).ShouldBe($"{Records}");
        Kvctl.RunWithInput(_old.Endpoints, new byte[16 << 20], "put", "largest", "-").ExitCode.ShouldBe(0);
        var file = Path.Combine(_directory, "all.snapshot");

        var saved = Done(_old, "snapshot", "save", file, "--json").Last;
        saved.GetProperty("records").GetString().ShouldBe($"{Records + 1}");
        saved.GetProperty("expiring").GetString().ShouldBe($"{Records / 10}");
        File.GetUnixFileMode(file).ShouldBe(UnixFileMode.UserRead | UnixFileMode.UserWrite);
        Done(_old, "snapshot", "verify", file, "--json").Last.GetProperty("digest").GetString().ShouldBe(saved.GetProperty("digest").GetString());
        Done(_old, "snapshot", "info", file).Out.ShouldContain("16 partitions");

        RefusesCorruption(file);
        Done(_new, "snapshot", "restore", file, "--json").Last.GetProperty("equal").GetBoolean().ShouldBeTrue();
        var exported = Done(_new, "export").Out;
        exported.ShouldBe(Done(_old, "export").Out);
        exported.Split('\n').Count(line => line.Contains(Later, StringComparison.Ordinal)).ShouldBe(Records / 10);

        // A merge keeps newer records, and restores lost ones.
        var again = Kvctl.Run(_new.Endpoints, "snapshot", "restore", file);
        again.ExitCode.ShouldBe(5, again.ToString());
        again.Error.ShouldContain("--merge");
        Done(_new, "put", "largest", "newer");
        Done(_new, "delete", "key/1");
        var merged = Kvctl.Run(_new.Endpoints, "snapshot", "restore", file, "--merge", "--json");
        merged.ExitCode.ShouldBe(10, "the cluster does not hold the data of the snapshot");
        merged.Last.GetProperty("written").GetString().ShouldBe("1");
        merged.Last.GetProperty("kept").GetString().ShouldBe($"{Records}");
        Done(_new, "get", "largest").Out.ShouldBe("newer\n");
        Done(_new, "get", "key/1").ExitCode.ShouldBe(0);
    }

    [Test]
    public void A_directory_keeps_the_newest_snapshots()
    {
        var directory = Directory.CreateDirectory(Path.Combine(_directory, "nightly")).FullName;
        foreach (var name in (string[])["kvd-20200101T000000Z.snapshot", "kvd-20200102T000000Z.snapshot"])
            Done(_old, "snapshot", "save", Path.Combine(directory, name));
        foreach (var name in (string[])["kvd-20200103T000000Z.snapshot.part", "other"]) File.WriteAllText(Path.Combine(directory, name), "");
        Done(_old, "snapshot", "save", directory, "--keep", "2");
        var kept = Directory.GetFiles(directory).Select(Path.GetFileName).Order(StringComparer.Ordinal).ToArray();
        kept.Length.ShouldBe(3, string.Join(' ', kept));
        kept[0].ShouldBe("kvd-20200102T000000Z.snapshot");
        kept[2].ShouldBe("other");
        Done(_old, "snapshot", "verify", Path.Combine(directory, kept[1]!));
    }

    /// <summary>The dead node's partitions are exported from other nodes.</summary>
    [Test]
    [Slow]
    public async Task A_node_that_dies_meanwhile_costs_nothing_but_time()
    {
        const int count = 20_000;
        var value = new string('v', 2_000);
        var lines = string.Concat(Enumerable.Range(0, count).Select(i => $"{{\"key\":\"died/{i}\",\"value\":\"{value}\"}}\n"));
        Import(_old, Encoding.UTF8.GetBytes(lines)).ShouldBe($"{count}");
        var before = Done(_old, "scan", "--quorum", "--keys-only", "--json").Out.Count(c => c == '\n');

        var file = Path.Combine(_directory, "died.snapshot");
        var saving = Task.Run(() => Kvctl.Run(_old.Endpoints, "snapshot", "save", file, "--json"));
        Eventually.Holds(() => File.Exists(file + ".part") && new FileInfo(file + ".part").Length > 10_000);
        _old["n2"].Kill();
        var saved = await saving;
        _old["n2"].Start();
        _old.WaitUntilWritable();
        saved.ExitCode.ShouldBe(0, saved.ToString());
        saved.Last.GetProperty("records").GetString().ShouldBe($"{before}");
        saved.Last.GetProperty("consistent").GetBoolean().ShouldBeTrue();
        Done(_old, "snapshot", "verify", file);
    }

    /// <summary>
    /// An operator who ran 'cluster recover' by mistake exports the node's detached writes, and then deletes its data. Some of those writes are merged
    /// only a few seconds after a start.
    /// </summary>
    [Test]
    [Slow]
    public void Detached_writes_of_a_recovered_node_are_exported()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        var alone = cluster["n1"];
        cluster["n2"].Kill();
        cluster["n3"].Kill();
        Eventually.Holds(() => Kvctl.Run(alone.Endpoint, "put", "alone", "value", "--fast"),
            put => put.Out.Contains("detached", StringComparison.Ordinal));
        Kvctl.Run(alone.LocalSocket, "cluster", "recover", "--lost", "n2", "--lost", "n3", "--yes").ExitCode.ShouldBe(0);
        alone.Kill();
        alone.Start();
        Eventually.Holds(() => Kvctl.Run(alone.Endpoint, "export"), export => export.ExitCode == 0).Out.ShouldContain("value");
    }

    private void RefusesCorruption(string file)
    {
        var bytes = File.ReadAllBytes(file);
        var corrupt = Path.Combine(_directory, "corrupt.snapshot");
        bytes[bytes.Length / 3] ^= 4;
        File.WriteAllBytes(corrupt, bytes);
        Kvctl.Run(_new.Endpoints, "snapshot", "verify", corrupt).ExitCode.ShouldBe(1);
        var refused = Kvctl.Run(_new.Endpoints, "snapshot", "restore", corrupt);
        refused.ExitCode.ShouldBe(5, refused.ToString());
        refused.Error.ShouldContain("nothing was changed");
        Done(_new, "export").Out.ShouldBeEmpty();
    }

    /// <summary>Every tenth record expires, and every seventh key is not text.</summary>
    private static string Line(int i)
    {
        var key = i % 7 == 0 ? $$"""{"base64":"{{Convert.ToBase64String([255, 0, 10, (byte)(i >> 8), (byte)i])}}"}""" : $"\"key/{i}\"";
        var expiry = i % 10 == 0 ? $",\"expires_at\":\"{Later}\"" : "";
        return $$"""{"key":{{key}},"value":"{{new string('v', i % 300)}}"{{expiry}}}""" + "\n";
    }

    private static string Import(KvdCluster cluster, byte[] lines)
    {
        var imported = Kvctl.RunWithInput(cluster.Endpoints, lines, "import", "-", "--json", "--yes");
        imported.ExitCode.ShouldBe(0, imported.ToString());
        return imported.Last.GetProperty("written").GetString()!;
    }

    private static ProcessResult Done(KvdCluster cluster, params string[] arguments)
    {
        var result = Kvctl.Run(cluster.Endpoints, arguments);
        result.ExitCode.ShouldBe(0, result.ToString());
        return result;
    }
}
