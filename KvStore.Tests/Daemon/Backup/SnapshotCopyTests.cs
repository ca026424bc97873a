using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl;
using KvStore.Protocol.Snapshots;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.Protocol.Snapshots;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Daemon.Backup.ChainFolder;

namespace KvStore.Tests.Daemon.Backup;

/// <summary>`snapshot copy` to a local remote. A script around the real rclone logs calls and injects faults.</summary>
[Slow]
internal sealed class SnapshotCopyTests
{
    private ChainFolder _local = null!;
    private ChainFolder _remote = null!;
    private string _tools = null!;

    private string[] Calls => File.ReadAllLines($"{_tools}/calls");

    private CopyState State => CopyState.Read(_local.Path)!;

    [SetUp]
    public void Create()
    {
        (_local, _remote, _tools) = (new(), new(), Directory.CreateTempSubdirectory("kvd-rclone-").FullName);
        if (!SystemTool.Exists("rclone")) Assert.Ignore("rclone is not installed");
        Inject("");
    }

    [TearDown]
    public void Delete()
    {
        _local.Dispose();
        _remote.Dispose();
        Directory.Delete(_tools, recursive: true);
    }

    [Test]
    public async Task A_run_lists_no_increments_and_transfers_only_news()
    {
        _local.Snapshot("04:00");
        _local.Increment("04:01");
        await CopyAsync();
        await CopyAsync();
        Calls.ShouldBe(["lsf"]);
        _local.Increment("04:02");
        await CopyAsync();
        Calls.ShouldBe(["lsf", "copyto", "moveto", "lsjson"]);
        ShouldBeCopied();
        (State.CopiedMs > 0, State.HasFailed).ShouldBe((true, false));

        Directory.Delete(_remote.Path, recursive: true);
        await CopyAsync();
        ShouldBeCopied();
    }

    [Test]
    public async Task A_file_that_the_remote_has_lost_returns_within_an_hour()
    {
        _local.Snapshot("04:00");
        _local.Increment("04:01");
        _local.Increment("04:02");
        await CopyAsync();
        File.Delete(Directory.GetFiles(_remote.Path, "000001-*", SearchOption.AllDirectories).Single());
        (State with { ComparedMs = State.ComparedMs - 3_600_001 }).Write(_local.Path, Assert.Fail);
        await CopyAsync();
        ShouldBeCopied();
    }

    [Test]
    public async Task An_upload_that_is_killed_leaves_no_gap_and_no_incomplete_file()
    {
        _local.Snapshot("04:00");
        _local.Increment("04:01");
        _local.Increment("04:02");
        Inject("""case "$*" in *copyto*/000001-*) for last; do :; done; echo half > "$last"; kill -9 $$;; esac""");
        (await CopyAsync(ExitCode.Unclassified)).Error.ShouldContain("the next run continues");
        (await _remote.RunAsync("list")).Code.ShouldBe(ExitCode.Done);
        (await _remote.ChosenAsync("latest")).ShouldBe("1");
        (State.CopiedMs, State.HasFailed).ShouldBe((0, true));
        Inject("");
        await CopyAsync();
        ShouldBeCopied();
        State.HasFailed.ShouldBeFalse();
    }

    [Test]
    public async Task Local_damage_replaces_no_copy_and_is_not_copied()
    {
        var snapshot = _local.Snapshot("04:00");
        await CopyAsync();
        File.WriteAllBytes(snapshot, File.ReadAllBytes(snapshot)[..^9]);
        _local.Increment("04:01");
        var rotten = _local.Increment("04:02");
        Rot(rotten);
        _local.Increment("04:03");
        (await CopyAsync(ExitCode.Unclassified)).Error.ShouldContain(rotten);
        CorruptionMark.IsOn(rotten).ShouldBeTrue();
        (await _remote.ChosenAsync("latest")).ShouldBe("2");

        _local.Snapshot("04:04");
        (await CopyAsync(ExitCode.Partial)).Out.ShouldContain(rotten);
        (await _remote.ChosenAsync("latest")).ShouldBe("5");
        State.HasFailed.ShouldBeFalse();
    }

    [Test]
    public async Task A_truncated_copy_is_replaced_but_no_other_file([Values] bool isTruncated)
    {
        var snapshot = _local.Snapshot("04:00");
        var other = isTruncated ? File.ReadAllBytes(snapshot)[..^9] : SnapshotFiles.Link(7, 0, Ms("04:00"), ("k", "x"));
        var copy = _remote.PathOf(Path.GetFileName(snapshot));
        File.WriteAllBytes(copy, other);
        await CopyAsync(isTruncated ? ExitCode.Done : ExitCode.Unclassified);
        File.ReadAllBytes(copy).ShouldBe(isTruncated ? File.ReadAllBytes(snapshot) : other);
    }

    [Test]
    public async Task A_number_that_is_saved_again_does_not_break_the_copy()
    {
        _local.Snapshot("04:00");
        var misdated = _local.Increment("09:00");
        await CopyAsync();
        File.Delete(misdated);
        var again = Path.Combine(Path.GetDirectoryName(misdated)!, ChainFile.NameOf(1, Ms("04:02")));
        File.WriteAllBytes(again, SnapshotFiles.Link(3, 1, Ms("04:02"), ("k", "3")));
        (await CopyAsync(ExitCode.Unclassified)).Error.ShouldContain($"is not a copy of {again}");
        (await _remote.RunAsync("list")).Code.ShouldBe(ExitCode.Done);
    }

    [Test]
    public async Task Retention_deletes_only_old_chains_of_the_cluster_that_the_directory_lacks()
    {
        var foreign = _remote.PathOf("kvd-20200101T000000Z.snapshot");
        using (var file = File.Create(foreign))
            new SnapshotWriter(file, new SnapshotHead(7, ClusterId: 8, 1, 1, "0.3.0")).Complete(new(1, [default]));
        var old = _remote.Snapshot("02:00");
        _remote.Increment("02:01");
        string[] kept = [foreign, _remote.Snapshot("03:00"), _remote.Snapshot("23:00")];
        Rot(_local.Snapshot("04:00"));
        await CopyAsync(ExitCode.Unclassified, "--keep", "1");
        File.Exists(old).ShouldBeTrue("the newest chain is not copied");

        // The clock goes back, so the newest chain has the oldest name.
        string[] saved = [_local.Snapshot("04:00"), _local.Snapshot("01:00")];
        (await CopyAsync(ExitCode.Done, "--keep", "2")).Out.ShouldContain($"Deleted {Path.GetFileName(old)}");
        Directory.GetFileSystemEntries(_remote.Path).Select(Path.GetFileName)
            .ShouldBe(kept.Concat(saved).Select(Path.GetFileName), ignoreOrder: true);
        await CopyAsync(ExitCode.Done, "--keep", "2");
        Calls.ShouldBe(["lsf"]);
    }

    [Test]
    public async Task Errors_name_the_remedy()
    {
        _local.Snapshot("04:00");
        (await RunAsync("unknown:kvd")).Error.ShouldContain("try 'rclone lsf unknown:kvd'");
        (await RunAsync("vault")).Error.ShouldContain("write NAME:PATH");
        (await RunAsync(_local.PathOf("copy"))).Error.ShouldContain("on another host");
        (await RunAsync(_remote.PathOf("unmounted"))).Error.ShouldContain("mount the other one");
        File.Delete($"{_tools}/rclone");
        (await CopyAsync(ExitCode.Unclassified)).Error.ShouldContain("sudo apt install rclone");
        State.HasFailed.ShouldBeTrue();
    }

    /// <summary>The log gets the first argument that is no option.</summary>
    private void Inject(string fault)
    {
        var script = $"{_tools}/rclone";
        File.WriteAllText(script, $"""
            #!/bin/sh
            for word; do case $word in -*) ;; *) echo $word >> {_tools}/calls; break;; esac; done
            {fault}
            exec rclone --config /dev/null "$@"
            """);
        File.SetUnixFileMode(script, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
    }

    private Task<CtlRun> RunAsync(string remote, params string[] options)
    {
        File.Delete($"{_tools}/calls");
        string[] words = ["snapshot", "copy", "--track", _local.Path, remote, .. options];
        return CtlRun.OfAsync(words, new() { ["PATH"] = _tools });
    }

    private async Task<CtlRun> CopyAsync(int code = ExitCode.Done, params string[] options)
    {
        var run = await RunAsync($":local:{_remote.Path}", options);
        run.Code.ShouldBe(code, run.Out + run.Error);
        return run;
    }

    private void ShouldBeCopied()
    {
        Contents(_remote.Path).ShouldBe(Contents(_local.Path), ignoreOrder: true);

        static IEnumerable<string> Contents(string directory) =>
            from path in Directory.GetFiles(directory, "*", SearchOption.AllDirectories)
            where Path.GetFileName(path) != CopyState.FileName
            select $"{Path.GetRelativePath(directory, path)} {Convert.ToHexString(File.ReadAllBytes(path))}";
    }
}
