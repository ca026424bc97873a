using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Tools;

/// <summary>`kvd storage inspect|verify` on the directory of a real node.</summary>
[TestFixture]
[Parallelizable]
internal sealed class StorageCommandTests
{
    [TestCase("")]
    [TestCase("/etc")]
    public void A_path_that_is_not_a_data_directory_is_refused_with_64(string directory)
    {
        var refused = Kvd("storage", "inspect", directory);
        refused.ExitCode.ShouldBe(64, refused.ToString());
        refused.Error.ShouldContain("is not the data directory of a node");
    }

    [Test]
    public void A_stopped_store_is_described_corruption_is_named_and_nothing_is_changed()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        for (var i = 0; i < 40; i++) Kvctl.Run(cluster.Endpoints, "put", $"key {i}", new string('v', 1000), "--strong").ExitCode.ShouldBe(0);
        var node = cluster.Nodes[1];
        var directory = node.DataDirectory;
        var busy = Kvd("storage", "verify", directory);
        busy.ExitCode.ShouldBe(74, busy.ToString());
        busy.Error.ShouldContain("lock");

        node.Stop().ShouldBe(0);
        node.Start(); // The writes of the first run are now in tables, and those of the second will be in the WAL.
        cluster.WaitUntilWritable();
        for (var i = 0; i < 40; i++) Kvctl.Run(cluster.Endpoints, "put", $"more {i}", "v", "--strong").ExitCode.ShouldBe(0);
        node.Kill();
        var before = Contents(directory);
        var report = Kvd("storage", "inspect", directory, "--json");
        report.ExitCode.ShouldBe(0, report.ToString());
        report.Json.GetProperty("node").GetString().ShouldBe("n2");
        report.Json.GetProperty("held").GetArrayLength().ShouldBe(16);
        report.Json.GetProperty("tables").GetArrayLength().ShouldBeGreaterThan(0);
        report.Json.GetProperty("log").GetProperty("segments").GetArrayLength().ShouldBeGreaterThan(0);
        Kvd("storage", "inspect", directory).Out.ShouldContain("PARTITION");
        var sound = Kvd("storage", "verify", directory);
        sound.ExitCode.ShouldBe(0, sound.ToString());

        foreach (var file in (string[])[Directory.GetFiles(Path.Combine(directory, "store"), "*.sst")[0],
            Directory.GetFiles(Path.Combine(directory, "wal"), "*.wal").Order().Last()])
        {
            // The offset is in the first data block of a table, or in the states with which a segment starts.
            Flip(file, file.EndsWith(".sst", StringComparison.Ordinal) ? 100 : 4100);
            var corrupt = Kvd("storage", "verify", directory, "--json");
            corrupt.ExitCode.ShouldBe(70, corrupt.ToString());
            corrupt.Json.GetProperty("ok").GetBoolean().ShouldBeFalse();
            corrupt.Json.GetProperty("problems").EnumerateArray().ShouldContain(problem => problem.GetProperty("file").GetString() == file);
            Kvd("storage", "verify", directory).Out.ShouldContain(file);
            Flip(file, file.EndsWith(".sst", StringComparison.Ordinal) ? 100 : 4100);
        }

        Contents(directory).ShouldBe(before);
        node.Start();
        cluster.WaitUntilWritable();
    }

    [Test]
    public void A_wrong_or_missing_directory_is_refused()
    {
        var result = Kvd("storage", "verify", Path.GetTempPath());
        result.ExitCode.ShouldBe(64);
        result.Error.ShouldContain("data_dir");
        Kvd("storage", "inspect").ExitCode.ShouldBe(64);
    }

    public static void Flip(string file, int offset)
    {
        using var stream = new FileStream(file, FileMode.Open);
        stream.Position = offset;
        var value = stream.ReadByte();
        stream.Position = offset;
        stream.WriteByte((byte)(value ^ 4));
    }

    /// <summary>Returns a hash of each file, except the socket that a killed process leaves behind.</summary>
    private static List<string> Contents(string directory) =>
    [
        .. Directory.GetFiles(directory, "*", SearchOption.AllDirectories).Where(file => !file.EndsWith(".sock", StringComparison.Ordinal))
            .Order(StringComparer.Ordinal)
            .Select(file => $"{file} {Convert.ToHexString(System.Security.Cryptography.SHA256.HashData(File.ReadAllBytes(file)))}"),
    ];

    public static ProcessResult Kvd(params string[] arguments) => new ProcessRunner(KvdBinary.Path, arguments).Run();
}
