using System.Security.Cryptography;
using KvStore.Daemon.Ctl;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.SnapshotFiles;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Daemon.Backup.ChainFolder;

namespace KvStore.Tests.Daemon.Backup;

/// <summary>`snapshot copy` reads the newest chain back.</summary>
[Slow]
[Parallelizable]
internal sealed class CopyVerificationTests : CopyFixture
{
    private const string Failed = "has failed its verification";

    [Test]
    public async Task Corruption_is_found_within_a_day_and_fails_each_run_until_the_repair([Values(0, 1)] int number)
    {
        string[] files = [Local.Snapshot("04:00"), Local.Increment("04:01")];
        await CopyAsync();
        var copiedMs = State.CopiedMs;
        var rotten = CopyOf(files[number]);
        Rot(rotten);
        ClockAhead = TimeSpan.FromDays(1);
        (await CopyAsync(ExitCode.Unclassified)).Error.ShouldContain($"{rotten} {Failed}");
        var next = Local.Increment("04:02");
        (await CopyAsync(ExitCode.Unclassified)).Error.ShouldContain($"{rotten} {Failed}");
        (State.HasFailed, State.CopiedMs, File.Exists(CopyOf(next))).ShouldBe((true, copiedMs, true));

        File.Delete(rotten);
        await CopyAsync();
        ShouldBeCopied();
        State.HasFailed.ShouldBeFalse();
    }

    [Test]
    public async Task No_chain_is_deleted_unless_the_same_run_has_verified_the_newest([Values] bool isOtherBackup)
    {
        var old = Remote.Snapshot("03:00");
        var copy = CopyOf(Local.Snapshot("04:00"));
        await CopyAsync();
        if (isOtherBackup) File.WriteAllBytes(copy, SampleSnapshots.Link(7, 0, Ms("04:00"), ("k", "1"), ("p", "payload")));
        else Rot(copy);
        (await CopyAsync(ExitCode.Unclassified, "--keep", "1")).Error.ShouldContain(Failed);
        (File.Exists(old), State.HasFailed).ShouldBe((true, true));
    }

    [Test]
    public async Task A_large_file_is_not_downloaded_each_minute()
    {
        var noise = Convert.ToBase64String(RandomNumberGenerator.GetBytes(1_100_000));
        File.WriteAllBytes(Local.Snapshot("04:00"), SampleSnapshots.Link(1, 0, Ms("04:00"), ("k", noise)));
        Inject("""case "$*" in *" cat "*) echo AccessDenied >&2; exit 1;; esac""");
        (await CopyAsync(ExitCode.Unclassified)).Error.ShouldMatch($"{Failed}.*AccessDenied");
        Inject("");
        (await CopyAsync(ExitCode.Unclassified)).Error.ShouldContain(Failed);
        Calls.ShouldBe(["lsf"]);
        (await CopyUntrackedAsync()).Code.ShouldBe(ExitCode.Done);
        Calls.ShouldNotContain("cat");

        ClockAhead = TimeSpan.FromHours(1);
        await CopyAsync();
        Calls.ShouldBe(["lsf", "cat"]);
    }

    [Test]
    public async Task A_run_without_a_state_verifies_too()
    {
        var snapshot = Local.Snapshot("04:00");
        File.Copy(snapshot, CopyOf(snapshot));
        Rot(CopyOf(snapshot));
        (await CopyUntrackedAsync()).Error.ShouldContain(Failed);
    }

    private Task<CtlRun> CopyUntrackedAsync() =>
        CtlRun.OfAsync(["snapshot", "copy", Local.Path, $":local:{Remote.Path}"], new() { ["PATH"] = Tools });
}
