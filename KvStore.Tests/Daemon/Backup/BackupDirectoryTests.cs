using KvStore.Daemon.Ctl;
using KvStore.Tests.Daemon.Ctl;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Daemon.Backup.ChainFolder;

namespace KvStore.Tests.Daemon.Backup;

/// <summary>Commands that read a directory after bad copies, corruption and wrong clocks.</summary>
internal sealed class BackupDirectoryTests
{
    private ChainFolder _folder = null!;

    [SetUp]
    public void Create() => _folder = new ChainFolder();

    [TearDown]
    public void Delete() => _folder.Dispose();

    [Test]
    public async Task A_half_copied_snapshot_names_the_last_usable_restore_point_of_an_earlier_chain(
        [Values("truncated", "empty", "missing")] string fault, [Values("verify", "export")] string command)
    {
        _folder.Snapshot("04:00:00");
        _folder.Increment("04:01:00");
        Rot(_folder.Increment("04:02:00"));
        var snapshot = _folder.Snapshot("05:00:00");
        File.WriteAllBytes(snapshot, fault == "empty" ? [] : File.ReadAllBytes(snapshot)[..^9]);
        if (fault == "missing")
        {
            _folder.Increment("05:01:00");
            File.Delete(snapshot);
        }

        var run = await _folder.RunAsync(command, "--at", "latest");
        run.Code.ShouldNotBe(ExitCode.Done);
        run.Error.ShouldMatch($@"--at\s+{At("04:01:00.000")}");
        (await _folder.ChosenAsync(At("04:01:00.000"))).ShouldBe("2");
    }

    [Test]
    public async Task The_list_ends_at_corruption_that_verify_has_found_until_the_file_is_copied_again(
        [Values] bool isSnapshot)
    {
        string[] files = [_folder.Snapshot("04:00:00"), _folder.Increment("04:01:00"), _folder.Increment("04:02:00")];
        var file = files[isSnapshot ? 0 : 1];
        var intact = await File.ReadAllBytesAsync(file);
        Rot(file);
        (await _folder.RunAsync("verify")).Error.ShouldMatch(@"save\s+a\s+snapshot\s+now");
        var list = await _folder.RunAsync("list", "--json");
        list.Code.ShouldBe(ExitCode.Partial);
        list.Document.GetProperty("restore_points").GetArrayLength().ShouldBe(isSnapshot ? 0 : 1);

        await File.WriteAllBytesAsync(file, intact);
        (await _folder.RunAsync("list")).Code.ShouldBe(ExitCode.Done);
        (await _folder.RunAsync("verify")).Code.ShouldBe(ExitCode.Done);
        Directory.GetFiles(_folder.Path, "*", SearchOption.AllDirectories).ShouldBe(files, ignoreOrder: true);
    }

    [TestCase("{0}")]
    [TestCase("increments/{0}")]
    [TestCase("kvd-20200101T040000Z.increments/{0}.bin")]
    [TestCase("kvd-20200101T040000Z.increments (1)/{0}")]
    [TestCase("kvd-20200101T040000Z.increments_{0}")]
    public async Task Misplaced_increments_are_not_passed_over(string place)
    {
        _folder.Snapshot("04:00:00");
        var increment = _folder.Increment("04:01:00");
        var stray = _folder.PathOf(place.Replace("{0}", Path.GetFileName(increment)));
        Directory.CreateDirectory(Path.GetDirectoryName(stray)!);
        File.Move(increment, stray);

        var list = await _folder.RunAsync("list");
        list.Code.ShouldBe(ExitCode.Partial);
        list.Error.ShouldContain($"{stray} to {increment}");
        (await _folder.RunAsync("verify")).Error.ShouldContain(stray);
        foreach (var at in (string[][])[[], ["--at", "latest"]])
        {
            var restore = await _folder.RunAsync("restore", at);
            (restore.Code, restore.Error.Contains(stray)).ShouldBe((ExitCode.Usage, true), restore.Error);
        }

        (await CtlRun.OfAsync("snapshot", "verify", stray)).Code.ShouldNotBe(ExitCode.Done);
        File.Copy(stray, increment);
        (await _folder.RunAsync("list")).Code.ShouldBe(ExitCode.Done, "a second copy hides no restore point");
    }

    [Test]
    public async Task A_minute_names_the_restore_point_within_it()
    {
        _folder.Snapshot("06:15:00.981");
        _folder.Increment("06:16:00.757");
        (await _folder.ChosenAsync(At("06:16"))).ShouldBe("1");
        (await _folder.RunAsync("verify", "--at", At("06:16"))).Error.ShouldContain($"--at {At("06:16:00.757")}");
        (await _folder.RunAsync("verify", "--at", At("06:15:10"))).Error.ShouldNotContain("06:16:00.757");
    }

    /// <summary>The second snapshot was saved at 05:30, while the clocks were two hours behind.</summary>
    [Test]
    public async Task A_restore_point_that_is_dated_too_early_is_not_chosen()
    {
        var first = _folder.Snapshot("04:00:00");
        var misdated = _folder.Snapshot("03:30:00");
        _folder.Snapshot("06:00:00");
        foreach (var time in (string[])["03:45", "05:00"])
        {
            var run = await _folder.RunAsync("export", "--at", At(time));
            run.Code.ShouldBe(ExitCode.Usage);
            run.Error.ShouldSatisfyAllConditions(
                error => error.ShouldContain(first), error => error.ShouldContain(misdated));
        }

        (await _folder.ChosenAsync(At("06:01"))).ShouldBe("3");
    }

    [Test]
    public async Task A_restore_point_that_is_dated_in_the_future_matters_until_a_later_one_exists()
    {
        var nowMs = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        _folder.Snapshot(nowMs - 600_000);
        var misdated = _folder.Increment(nowMs + 3_000_000);
        (await _folder.RunAsync("export", "--at", "5m")).Error.ShouldContain(misdated);

        _folder.Snapshot(nowMs - 240_000);
        _folder.Increment(nowMs - 120_000);
        var run = await _folder.RunAsync("export", "--at", "5m");
        (run.Code, run.Error.Contains(misdated)).ShouldBe((ExitCode.Usage, true), run.Error);
        (await _folder.ChosenAsync("3m")).ShouldBe("3");
        (await _folder.ChosenAsync("latest")).ShouldBe("4");
    }

    [Test]
    public async Task A_remote_path_is_refused(
        [Values("save", "list", "info", "verify", "export", "drill", "restore")] string command,
        [Values("s3:backups", "s3://backups/kvd", "kvd@vault:/backup/x.snapshot")] string path)
    {
        await using var node = ScriptedNode.Whole();
        var run = await CtlRun.AtAsync(node, "snapshot", command, path);
        run.Code.ShouldBe(ExitCode.Usage);
        run.Error.ShouldMatch("only local paths.*rclone");
        node.Received.ShouldBeEmpty();
    }

    [TestCase("./s3:backups")]
    [TestCase("kvd-2026-12-28T14:31:07+01:00.snapshot")]
    public async Task A_local_name_may_have_a_colon(string path) =>
        (await CtlRun.OfAsync("snapshot", "info", path)).Error.ShouldContain("No such file");
}
