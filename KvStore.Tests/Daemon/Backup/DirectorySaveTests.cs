using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.Daemon.Ctl.Documents;
using KvStore.Tests.SnapshotFiles;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Daemon.Backup.ChainFolder;

namespace KvStore.Tests.Daemon.Backup;

/// <summary>`snapshot save DIR` against a node whose clock and log time the test sets.</summary>
internal sealed class DirectorySaveTests
{
    private const long HourMs = 3_600_000;

    private ChainFolder _folder = null!;
    private ulong _index;

    private static long NowMs => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();

    [SetUp]
    public void Create() => (_folder, _index) = (new ChainFolder(), 0);

    [TearDown]
    public void Delete() => _folder.Dispose();

    [Test]
    public async Task Silent_corruption_of_an_older_file_begins_a_new_chain([Values(0, 1)] int number)
    {
        string[] files = [await SavedAsync(), await SavedAsync(), await SavedAsync()];
        Rot(files[number]);
        (await SavedAsync()).ShouldEndWith(SnapshotDirectory.Suffix);
        (await _folder.RunAsync("verify")).Code.ShouldBe(ExitCode.Done);
        (await _folder.RunAsync("list")).Code.ShouldBe(ExitCode.Partial);
    }

    [Test]
    public async Task An_older_increment_of_another_chain_begins_a_new_chain()
    {
        string[] files = [await SavedAsync(), await SavedAsync(), await SavedAsync()];
        var (timeMs, modified) = (ChainFile.Increment(files[1])!.TimeMs, File.GetLastWriteTimeUtc(files[0]));
        await File.WriteAllBytesAsync(files[1], SampleSnapshots.Link(2, previous: 1, timeMs, ("k", "v")));
        File.SetLastWriteTimeUtc(files[1], modified);
        (await _folder.RunAsync("list")).Out.ShouldContain($"{files[1]} does not belong to its chain");
        (await SavedAsync()).ShouldEndWith(SnapshotDirectory.Suffix);
    }

    [Test]
    public async Task Keep_deletes_only_files_of_kvd_and_lists_them()
    {
        var (snapshot, increment) = (await SavedAsync(), await SavedAsync());
        var folder = Path.GetDirectoryName(increment)!;
        Directory.CreateDirectory($"{folder}/mine");
        string[] foreign = [$"{folder}/NOTES.txt", $"{folder}/mine/a", $"{folder}/{ChainFile.NameOf(2, NowMs)}"];
        foreach (var file in foreign) await File.WriteAllTextAsync(file, "mine");
        var run = await SaveAsync(["--keep=1"]);
        run.Out.ShouldContain($"Deleted {snapshot} and 1 increment.");
        run.Error.ShouldContain($"{folder} is kept");
        Directory.GetFiles(folder, "*", SearchOption.AllDirectories).ShouldBe(foreign, ignoreOrder: true);
    }

    [Test]
    public async Task Keep_orders_snapshots_by_the_time_inside_them()
    {
        var oldest = await SavedAsync("--keep=9", Ms("01:00"));
        var newer = await SavedAsync("--keep=9", Ms("02:00"));
        File.Copy(oldest, _folder.PathOf("kvd-20200101T030000Z.snapshot"));
        var newest = await SavedAsync("--keep=2", Ms("04:00"));
        Directory.GetFiles(_folder.Path).ShouldBe([newer, newest], ignoreOrder: true);
    }

    [Test]
    public async Task A_copy_of_a_snapshot_does_not_push_out_another()
    {
        var oldest = await SavedAsync("--keep=9", Ms("01:00"));
        File.Copy(await SavedAsync("--keep=9", Ms("02:00")), _folder.PathOf("kvd-20200101T030000Z.snapshot"));
        await SavedAsync("--keep=3", Ms("04:00"));
        File.Exists(oldest).ShouldBeTrue();
    }

    [Test]
    public async Task Keep_spares_the_chain_that_a_running_increment_continues()
    {
        var oldest = await SavedAsync("--keep=9", Ms("01:00"));
        var continued = await SavedAsync("--keep=9", Ms("02:00"));
        using (File.Open(_folder.PathOf(SnapshotDirectory.LockName), FileMode.Create, FileAccess.Write, FileShare.None))
            (await SaveAsync(["--keep=1"])).Error
                .ShouldContain($"{continued} is kept, because an increment is being saved");
        (File.Exists(oldest), File.Exists(continued)).ShouldBe((false, true));
    }

    [Test]
    public async Task A_host_whose_clock_is_behind_keeps_saving_by_the_time_of_the_cluster()
    {
        await SavedAsync(logMs: NowMs + HourMs);
        var run = await SaveAsync(["--incremental"], NowMs + HourMs + 60_000);
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        run.Error.Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .ShouldHaveSingleItem().ShouldContain("behind the cluster's");
    }

    [Test]
    public async Task Increments_continue_after_the_clocks_of_the_nodes_were_ahead()
    {
        await SavedAsync(logMs: NowMs - HourMs);
        var jumpedMs = NowMs + HourMs;
        await SavedAsync(logMs: jumpedMs);
        (await SavedAsync(logMs: jumpedMs + 5_000, delayMs: HourMs + 5_000)).ShouldEndWith(SnapshotDirectory.Suffix);
        var last = await SavedAsync(logMs: jumpedMs + 5_000, delayMs: HourMs + 5_000);
        ChainFile.Increment(last)!.TimeMs.ShouldBeInRange(NowMs - 60_000, NowMs + 1_000);
        (await _folder.ChosenAsync("latest")).ShouldBe("4");
    }

    /// <summary>The clocks of the nodes went back ten minutes ago, and the log time has not advanced since.</summary>
    [Test]
    public async Task A_log_time_that_does_not_advance_does_not_date_a_restore_point()
    {
        var beforeMs = NowMs;
        var saved = await SavedAsync(logMs: NowMs - 600_000, delayMs: HourMs);
        ChainFile.TryRead(saved, out _)!.End!.TimeMs.ShouldBeGreaterThanOrEqualTo(beforeMs);
    }

    [Test]
    public async Task An_increment_that_cannot_connect_still_shows_that_increments_are_expected()
    {
        await using var node = ScriptedNode.Whole()
            .Refuse(FrameType.Hello, ErrorReply.Refusal(KvError.Unauthorized, "no", isWrite: false));
        (await CtlRun.AtAsync(node, "snapshot", "save", _folder.Path, "--incremental"))
            .Code.ShouldBe(ExitCode.Unauthorized);
        File.Exists(_folder.PathOf(SnapshotDirectory.LockName)).ShouldBeTrue();
    }

    /// <summary>Returns the path of the new file.</summary>
    private async Task<string> SavedAsync(string option = "--incremental", long logMs = 0, long delayMs = 0)
    {
        var run = await SaveAsync([option, "--json"], logMs, delayMs);
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        return run.Documents[^1].GetProperty("file").GetString()!;
    }

    /// <param name="logMs">The cluster time, or 0 if the node does not know it.</param>
    /// <param name="delayMs">How far that is ahead of the nodes' clocks.</param>
    private async Task<CtlRun> SaveAsync(string[] options, long logMs = 0, long delayMs = 0)
    {
        var index = ++_index;
        var hello = new HelloAck
        {
            Node = 1,
            ClusterId = Samples.ClusterId,
            TopologyVersion = 12,
            Features = Features.KnowsIds,
            TimeMs = (ulong)logMs,
        };
        var status = Samples.Answering(Samples.Topology(), 1).Status! with { ExpiryDelayMs = (ulong)delayMs };
        var records = SampleSnapshots.Records(
            ("k"u8.ToArray(), [(byte)('0' + index)], 5, 0), ([255], "payload"u8.ToArray(), 5, 0));
        await using var node = ScriptedNode.Whole()
            .On(FrameType.Hello, _ => ScriptedReply.Of(FrameType.HelloAck, hello.Encode))
            .On(FrameType.Status, _ => ScriptedReply.Of(FrameType.StatusReply, status.Encode))
            .On(FrameType.Export, body => ScriptedReply.Of(
                FrameType.ExportReply,
                new ExportReply(
                    1, 1, More: false, 7, index,
                    ExportRequest.Decode(body).Partition == 0 ? records : default).Encode));
        return await CtlRun.AtAsync(node, ["snapshot", "save", _folder.Path, .. options]);
    }
}
