using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl;
using KvStore.Tests.SnapshotFiles;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Daemon.Backup.ChainFolder;

namespace KvStore.Tests.Daemon.Backup;

/// <summary>`snapshot copy` to a local remote.</summary>
[Slow]
[Parallelizable]
internal sealed class SnapshotCopyTests : CopyFixture
{
    [Test]
    public async Task A_run_lists_no_increments_and_transfers_only_news()
    {
        Local.Snapshot("04:00");
        Local.Increment("04:01");
        await CopyAsync();
        await CopyAsync();
        Calls.ShouldBe(["lsf"]);
        Local.Increment("04:02");
        await CopyAsync();
        Calls.ShouldBe(["lsf", "backend", "copyto", "moveto", "lsjson"]);
        ShouldBeCopied();
        (State.CopiedMs > 0, State.HasFailed).ShouldBe((true, false));

        Directory.Delete(Remote.Path, recursive: true);
        await CopyAsync();
        ShouldBeCopied();
    }

    [Test]
    public async Task A_file_that_the_remote_has_lost_returns_within_an_hour()
    {
        Local.Snapshot("04:00");
        Local.Increment("04:01");
        Local.Increment("04:02");
        await CopyAsync();
        File.Delete(Directory.GetFiles(Remote.Path, "000001-*", SearchOption.AllDirectories).Single());
        (State with { ComparedMs = State.ComparedMs - 3_600_001 }).Write(Local.Path, Assert.Fail);
        await CopyAsync();
        ShouldBeCopied();
    }

    [Test]
    public async Task An_upload_that_is_killed_leaves_no_gap_and_no_incomplete_file()
    {
        Local.Snapshot("04:00");
        Local.Increment("04:01");
        Local.Increment("04:02");
        Inject("""case "$*" in *copyto*/000001-*) for last; do :; done; echo half > "$last"; kill -9 $$;; esac""");
        (await CopyAsync(ExitCode.Unclassified)).Error.ShouldContain("the next run continues");
        (await Remote.RunAsync("list")).Code.ShouldBe(ExitCode.Done);
        (await Remote.ChosenAsync("latest")).ShouldBe("1");
        (State.CopiedMs, State.HasFailed).ShouldBe((0, true));
        Inject("");
        await CopyAsync();
        ShouldBeCopied();
        State.HasFailed.ShouldBeFalse();
    }

    [Test]
    public async Task Local_damage_replaces_no_copy_and_is_not_copied()
    {
        var snapshot = Local.Snapshot("04:00");
        await CopyAsync();
        File.WriteAllBytes(snapshot, File.ReadAllBytes(snapshot)[..^9]);
        Local.Increment("04:01");
        var rotten = Local.Increment("04:02");
        Rot(rotten);
        Local.Increment("04:03");
        (await CopyAsync(ExitCode.Unclassified)).Error.ShouldContain(rotten);
        CorruptionMark.IsOn(rotten).ShouldBeTrue();
        (await Remote.ChosenAsync("latest")).ShouldBe("2");

        Local.Snapshot("04:04");
        (await CopyAsync(ExitCode.Partial)).Out.ShouldContain(rotten);
        (await Remote.ChosenAsync("latest")).ShouldBe("5");
        State.HasFailed.ShouldBeFalse();
    }

    [Test]
    public async Task A_truncated_copy_is_replaced_but_no_other_file([Values] bool isTruncated)
    {
        var snapshot = Local.Snapshot("04:00");
        var other = isTruncated ? File.ReadAllBytes(snapshot)[..^9] : SampleSnapshots.Link(7, 0, Ms("04:00"), ("k", "x"));
        var copy = Remote.PathOf(Path.GetFileName(snapshot));
        File.WriteAllBytes(copy, other);
        await CopyAsync(isTruncated ? ExitCode.Done : ExitCode.Unclassified);
        File.ReadAllBytes(copy).ShouldBe(isTruncated ? File.ReadAllBytes(snapshot) : other);
    }

    [Test]
    public async Task A_number_that_is_saved_again_does_not_break_the_copy()
    {
        Local.Snapshot("04:00");
        var misdated = Local.Increment("09:00");
        await CopyAsync();
        File.Delete(misdated);
        var again = Path.Combine(Path.GetDirectoryName(misdated)!, ChainFile.NameOf(1, Ms("04:02")));
        File.WriteAllBytes(again, SampleSnapshots.Link(3, 1, Ms("04:02"), ("k", "3")));
        (await CopyAsync(ExitCode.Unclassified)).Error.ShouldContain($"is not a copy of {again}");
        (await Remote.RunAsync("list")).Code.ShouldBe(ExitCode.Done);
    }

    [Test]
    public async Task Retention_deletes_only_old_chains_of_the_cluster_that_the_directory_lacks()
    {
        var foreign = Remote.PathOf("kvd-20200101T000000Z.snapshot");
        using (var file = File.Create(foreign))
            new SnapshotWriter(file, new SnapshotHead(7, ClusterId: 8, 1, 1, "0.3.0")).Complete(new(1, [default]));
        var old = Remote.Snapshot("02:00");
        Remote.Increment("02:01");
        string[] kept = [foreign, Remote.Snapshot("03:00"), Remote.Snapshot("23:00")];
        Rot(Local.Snapshot("04:00"));
        await CopyAsync(ExitCode.Unclassified, "--keep", "1");
        File.Exists(old).ShouldBeTrue("the newest chain is not copied");

        // The clock goes back, so the newest chain has the oldest name.
        string[] saved = [Local.Snapshot("04:00"), Local.Snapshot("01:00")];
        (await CopyAsync(ExitCode.Done, "--keep", "2")).Out.ShouldContain($"Deleted {Path.GetFileName(old)}");
        Directory.GetFileSystemEntries(Remote.Path).Select(Path.GetFileName)
            .ShouldBe(kept.Concat(saved).Select(Path.GetFileName), ignoreOrder: true);
        await CopyAsync(ExitCode.Done, "--keep", "2");
        Calls.ShouldBe(["lsf"]);
    }

    [Test]
    public async Task Errors_name_the_remedy()
    {
        Local.Snapshot("04:00");
        (await RunAsync("unknown:kvd")).Error.ShouldContain("try 'rclone lsf unknown:kvd'");
        (await RunAsync("vault")).Error.ShouldContain("write NAME:PATH");
        (await RunAsync(Local.PathOf("copy"))).Error.ShouldContain("on another host");
        (await RunAsync(Remote.PathOf("unmounted"))).Error.ShouldContain("mount the other one");
        File.Delete($"{Tools}/rclone");
        (await CopyAsync(ExitCode.Unclassified)).Error.ShouldContain("sudo apt install rclone");
        State.HasFailed.ShouldBeTrue();
    }

    [Test]
    public async Task Abandoned_uploads_are_deleted_and_stop_no_copy_if_they_cannot_be()
    {
        var snapshot = Local.Snapshot("04:00");
        foreach (var suffix in (string[])["", ".4f2a91c0.partial"])
            await File.WriteAllTextAsync(Remote.PathOf($"kvd-upload-0123456789abcdef.part{suffix}"), "half");
        Inject("""case "$*" in *" delete"*) echo AccessDenied >&2; exit 1;; esac""");
        (await CopyAsync()).Error.ShouldMatch("partial is kept, because it cannot be deleted.*AccessDenied");
        File.Exists(CopyOf(snapshot)).ShouldBeTrue();
        Inject("");
        await CopyAsync();
        ShouldBeCopied();
    }

    [TestCase("cat", "read", ExitCode.Done)]
    [TestCase("delete", "deleted", ExitCode.Partial)]
    public async Task An_archived_or_locked_chain_stays_with_a_warning(string verb, string action, int code)
    {
        var (oldest, kept) = (Remote.Snapshot("02:00"), Remote.Snapshot("03:00"));
        Local.Snapshot("04:00");
        Inject($"""case "$*" in *" {verb}"*T030000Z*) echo refused >&2; exit 1;; esac""");
        (await CopyAsync(code, "--keep", "1")).Error.ShouldContain($"{kept} is kept, because it cannot be {action}");
        (File.Exists(oldest), File.Exists(kept), State.HasFailed).ShouldBe((false, true, false));
    }

    [Test]
    public async Task A_configuration_that_rclone_cannot_save_gets_one_warning()
    {
        Local.Snapshot("04:00");
        Inject("echo 'ERROR : Failed to save config after 3 tries: read-only file system' >&2");
        (await CopyAsync()).Error.Trim().Split('\n').ShouldHaveSingleItem().ShouldContain("set shell_type");
    }
}
