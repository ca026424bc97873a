using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.SnapshotFiles;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Backup;

/// <summary>A chain of a snapshot at 04:00:07 and three increments, one each minute. The key k has the file's number.</summary>
internal sealed class RestorePointTests
{
    private static readonly long s_startMs = new DateTimeOffset(2020, 1, 1, 4, 0, 7, TimeSpan.Zero).ToUnixTimeMilliseconds();

    private string _directory = null!;

    [SetUp]
    public void Create()
    {
        _directory = Directory.CreateTempSubdirectory("kvd-chain-").FullName;
        Directory.CreateDirectory(Path.GetDirectoryName(FileOf(1))!);
        File.WriteAllBytes(FileOf(0), SampleSnapshots.Link(100, 0, TimeOf(0), ("a", "kept"), ("b", "deleted"), ("k", "0")));
        for (var number = 1; number <= 3; number++) File.WriteAllBytes(FileOf(number), Increment(number, previous: 99 + (uint)number));
    }

    [TearDown]
    public void Delete() => Directory.Delete(_directory, recursive: true);

    [TestCase("2020-01-01T04:01Z", "0 deleted kept")]
    [TestCase("2020-01-01T04:02:06.999Z", "1 kept")]
    [TestCase("2020-01-01T05:02:07+01:00", "2 kept")]
    [TestCase("10m", "3 kept")]
    [TestCase("latest", "3 kept")]
    public async Task A_time_chooses_the_newest_restore_point_that_is_not_after_it(string at, string values) =>
        (await ValuesAsync(_directory, "--at", at)).ShouldBe(values);

    [Test]
    public async Task A_file_stands_for_its_own_restore_point()
    {
        (await ValuesAsync(FileOf(0))).ShouldBe("0 deleted kept");
        (await ValuesAsync(FileOf(2))).ShouldBe("2 kept");
        (await CtlRun.OfAsync("snapshot", "verify", FileOf(2))).Out.ShouldEndWith("in 3 files\nConsistent as of 2020-01-01T04:02:07.000Z.\n");
        var piped = await CtlRun.OfAsync(["snapshot", "export", "-"], [], await File.ReadAllBytesAsync(FileOf(2)));
        piped.Error.ShouldContain("this is an increment");
    }

    [TestCase(null, "add --at")]
    [TestCase("", "is not a time")]
    [TestCase("2020-01-01T04:00:05Z", "no restore point before 2020-01-01T04:00:07.000Z")]
    [TestCase("2999-01-01", "in the future")]
    public async Task A_restore_does_not_guess_its_time(string? at, string error)
    {
        var run = await CtlRun.OfAsync(["snapshot", "restore", _directory, .. at is null ? [] : (string[])["--at", at]]);
        run.Code.ShouldBe(ExitCode.Usage);
        run.Error.ShouldContain(error);
    }

    [Test]
    public async Task A_broken_chain_is_refused_before_any_request(
        [Values("deleted", "truncated", "swapped", "foreign", "corrupt")] string fault, [Values("latest", "2020-01-01T04:03Z")] string at)
    {
        var bytes = await File.ReadAllBytesAsync(FileOf(fault == "swapped" ? 3 : 2));
        if (fault == "corrupt") bytes[bytes.Length / 2] ^= 1;
        await File.WriteAllBytesAsync(FileOf(2), fault switch { "truncated" => bytes[..^9], "foreign" => Increment(2, previous: 7), _ => bytes });
        if (fault == "deleted") File.Delete(FileOf(2));

        await using var node = ScriptedNode.Whole();
        var run = await CtlRun.AtAsync(node, "snapshot", "restore", _directory, "--at", at);
        run.Code.ShouldBe(ExitCode.Refused, run.Error);
        run.Error.ShouldMatch(@"--at\s+2020-01-01T04:01:07.000Z");
        node.Received.ShouldBeEmpty();
        (await ValuesAsync(_directory, "--at", "2020-01-01T04:01:07.000Z")).ShouldBe("1 kept");
    }

    [Test]
    public async Task Increments_whose_snapshot_is_not_copied_yet_are_not_passed_over()
    {
        File.Move(FileOf(0), Path.Combine(_directory, "kvd-20191231T040000Z.snapshot"));
        (await CtlRun.OfAsync("snapshot", "export", _directory)).Error.ShouldContain($"{FileOf(0)} is missing");
        (await CtlRun.OfAsync("snapshot", "list", _directory)).Code.ShouldBe(ExitCode.Partial);
    }

    [Test]
    public async Task The_choice_between_two_clusters_names_the_last_increment_of_the_lost_one()
    {
        await using (var file = File.Create(Path.Combine(_directory, "kvd-20200102T000000Z.snapshot")))
            new SnapshotWriter(file, new SnapshotHead(1, 8, 0, 0, "")).Complete(new SnapshotEnd((ulong)TimeOf(1_440), []));
        await using var node = ScriptedNode.Whole();
        (await CtlRun.AtAsync(node, "snapshot", "restore", _directory, "--at", "latest")).Error.ShouldContain(FileOf(3));
        (await CtlRun.OfAsync("snapshot", "export", FileOf(0))).Error.ShouldContain("are left out");
    }

    [Test]
    public async Task Two_increments_with_one_number_end_the_chain()
    {
        var twin = Path.Combine(Path.GetDirectoryName(FileOf(2))!, ChainFile.NameOf(2, TimeOf(2) + 1));
        await File.WriteAllBytesAsync(twin, SampleSnapshots.Link(500, 101, TimeOf(2) + 1, ("k", "twin")));
        (await CtlRun.OfAsync("snapshot", "verify", _directory)).Error.ShouldContain("two hosts");
        (await ValuesAsync(FileOf(2))).ShouldBe("2 kept");
        (await ValuesAsync(twin)).ShouldBe("kept twin");
    }

    [Test]
    public async Task The_list_and_the_status_end_at_a_missing_file()
    {
        var monitor = new BackupScan(_directory);
        monitor.Read(TimeOf(4), cluster: 8).Report.ShouldBe(BackupReport.None);
        monitor.Read(TimeOf(4), cluster: 9).Report
            .ShouldBe(new BackupReport((ulong)TimeOf(3), 60_000, IsInconsistent: false, HasIncrements: true));
        monitor.Read(TimeOf(2), cluster: 9).Report.TimeMs
            .ShouldBe((ulong)TimeOf(2), "a file from the future does not count");
        (await CtlRun.OfAsync("snapshot", "list", _directory)).Out.ShouldContain("4: 2020-01-01T04:00:07.000Z to 2020-01-01T04:03:07.000Z");

        File.Delete(FileOf(2));
        monitor.Read(TimeOf(4), cluster: 9).Report.TimeMs.ShouldBe((ulong)TimeOf(1));
        var chain = (await CtlRun.OfAsync("snapshot", "list", _directory, "--json")).Document;
        chain.GetProperty("restore_points").GetArrayLength().ShouldBe(2);
        chain.GetProperty("problem").GetString()!.ShouldContain("increment 2 is missing");

        foreach (var cut in (int[])[1, 0])
        {
            File.WriteAllBytes(FileOf(cut), File.ReadAllBytes(FileOf(cut))[..^9]);
            monitor.Read(TimeOf(4), cluster: 9).Report.TimeMs.ShouldBe(cut == 0 ? 0 : (ulong)TimeOf(0));
        }
    }

    private static long TimeOf(int number) => s_startMs + (number * 60_000);

    private static byte[] Increment(int number, uint previous) =>
        SampleSnapshots.Link(100 + (uint)number, previous, TimeOf(number), ("b", ""), ("k", $"{number}"));

    private static async Task<string> ValuesAsync(params string[] words)
    {
        var run = await CtlRun.OfAsync(["snapshot", "export", .. words]);
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        return string.Join(' ', run.Documents.Select(record => record.GetProperty("value").GetProperty("utf8").GetString()).Order());
    }

    private string FileOf(int number) => Path.Combine(
        _directory, "kvd-20200101T040000Z" + (number == 0 ? ".snapshot" : $".increments/{ChainFile.NameOf(number, TimeOf(number))}"));
}
