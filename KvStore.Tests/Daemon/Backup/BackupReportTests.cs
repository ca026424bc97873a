using System.Text.Json;
using KvStore.Core.Health;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Diagnose.Doctor;
using KvStore.Daemon.Diagnostics;
using KvStore.Daemon.Reporting;
using KvStore.Tests.Daemon.Ctl.Documents;
using KvStore.Tests.SnapshotFiles;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Daemon.Backup.ChainFolder;

namespace KvStore.Tests.Daemon.Backup;

/// <summary>What a node reports about a snapshot at 04:00 with increments at 04:01 and 04:02.</summary>
internal sealed class BackupReportTests
{
    private ChainFolder _folder = null!;
    private BackupScan _scan = null!;
    private string[] _files = null!;

    [SetUp]
    public void Create()
    {
        _folder = new ChainFolder();
        _files = [_folder.Snapshot("04:00"), _folder.Increment("04:01"), _folder.Increment("04:02")];
        _scan = new BackupScan(_folder.Path);
        MonitoringState.Of(ClusterWith(Read("04:02:30")), null, default).Code.ShouldBe(MonitoringState.Ok);
    }

    [TearDown]
    public void Delete() => _folder.Dispose();

    [Test]
    public void Restore_points_that_have_vanished_are_reported([Values] bool hasLock)
    {
        foreach (var file in _files) File.Delete(file);
        if (hasLock)
        {
            File.WriteAllText(_folder.PathOf(SnapshotDirectory.LockName), "");
            _scan = new BackupScan(_folder.Path);
        }

        var state = Read("04:02:40");
        (state.Report.TimeMs, state.Report.HasIncrements).ShouldBe((0UL, hasLock));
        ShouldBeReported(state, hasLock ? "has no restore point" : "have vanished");
        Diagnosis.Of(ClusterWith(state), default)
            .ShouldNotContain(finding => finding.Advice.Contains("systemctl enable"));
        _folder.Snapshot("04:02:45");
        Read("04:02:50").Report.Problem.ShouldBeEmpty();
    }

    [Test]
    public void Silent_corruption_is_reported_until_it_is_repaired([Values(0, 1)] int number)
    {
        var intact = File.ReadAllBytes(_files[number]);
        Rot(_files[number]);
        var state = Read("04:03:30");
        state.Report.TimeMs.ShouldBe(number == 0 ? 0 : (ulong)Ms("04:00"));
        ShouldBeReported(state, $"{_files[number]}: the snapshot is corrupt");
        File.WriteAllBytes(_files[number], intact);
        Read("04:04:30").Report.Problem.ShouldBeEmpty();
    }

    [Test]
    public async Task Corruption_that_verify_has_found_is_reported_at_once()
    {
        Rot(_files[1]);
        await _folder.RunAsync("verify");
        ShouldBeReported(Read("04:02:31"), _files[1]);
    }

    [Test]
    public void A_file_from_the_future_is_named([Values] bool isSnapshot)
    {
        var future = isSnapshot ? _folder.Snapshot("05:00") : _folder.Increment("05:00");
        ShouldBeReported(Read("04:03"), $"{future} is dated in the future");
    }

    [Test]
    public void An_old_snapshot_under_a_later_name_is_not_fresh()
    {
        File.Copy(_files[0], _folder.PathOf("kvd-20200101T090000Z.snapshot"));
        Read("09:01").SnapshotMs.ShouldBe(Ms("04:00"));
    }

    [Test]
    public void Consecutive_turns_verify_every_byte_of_a_chain()
    {
        using var folder = new ChainFolder();
        var parts = Enumerable.Range(0, 40).Select(key => SampleSnapshots.Records(([(byte)key], [1, 2, 3], 5, 0)));
        var (path, bytes) = (folder.Snapshot("04:00"), SampleSnapshots.Write([[.. parts]]));
        folder.Increment("04:01");
        var chain = SnapshotDirectory.Chains(folder.Path).Single();
        for (var at = 0; at < bytes.Length; at += 7)
        {
            bytes[at] ^= 1;
            File.WriteAllBytes(path, bytes);
            bytes[at] ^= 1;
            Failures().ShouldBeGreaterThan(0, $"byte {at}");
        }

        File.WriteAllBytes(path, bytes);
        Failures().ShouldBe(0);
        Rot(chain.Increments[0].Path);
        Failures().ShouldBe(1, "each turn reads only its slice");

        int Failures() =>
            Enumerable.Range(5, 8).Count(turn => chain.FindCorrupt(turn, _ => false, sliceBytes: 500) is not null);
    }

    [Test]
    public void A_turn_allocates_no_buffer_for_each_increment()
    {
        const int Increments = 200;
        for (var second = 0; second < Increments; second++) _folder.Increment(Ms("04:03") + (1000 * second));
        var chain = SnapshotDirectory.Chains(_folder.Path).Single();
        chain.FindCorrupt(turn: 0, _ => false).ShouldBeNull();

        var before = GC.GetAllocatedBytesForCurrentThread();
        chain.FindCorrupt(turn: 1, _ => false).ShouldBeNull();
        ((GC.GetAllocatedBytesForCurrentThread() - before) / Increments).ShouldBeLessThan(1024);
    }

    [Test]
    public void A_turn_finds_a_file_of_the_wrong_length([Values(-1, 1)] int change)
    {
        using (var file = File.OpenWrite(_files[1])) file.SetLength(file.Length + change);
        var found = SnapshotDirectory.Chains(_folder.Path).Single().FindCorrupt(turn: 0, _ => false).ShouldNotBeNull();
        found.File.Path.ShouldBe(_files[1]);
        found.Failure.Message.ShouldContain(change < 0 ? "is incomplete" : "something follows the end");
    }

    [Test]
    public void A_directory_that_hangs_blocks_one_thread_and_no_reader()
    {
        using var mount = new SemaphoreSlim(1);
        var (time, scans) = (new ManualTime(), 0);
        var monitor = new BackupMonitor(_folder.Path, Scan, time);
        monitor.Tick();
        Eventually.Holds(() => monitor.Read().Report.TimeMs > 0);
        Eventually.Holds(() => monitor.ReadFresh() is not null && Volatile.Read(ref scans) == 2);
        time.Seconds = 30;
        for (var request = 0; request < 100; request++) monitor.ReadFresh().Report.AgeMs.ShouldBe(60_000UL);
        scans.ShouldBe(2);
        ShouldBeReported(monitor.Read(), "hangs: a scan has not finished for 30 s");
        mount.Release();
        Eventually.Holds(() => monitor.Read().Report.Problem.Length == 0);

        BackupState Scan()
        {
            Interlocked.Increment(ref scans);
            mount.Wait();
            return Read("04:02:30");
        }
    }

    [Test]
    public void Doctor_says_when_no_backup_leaves_its_host()
    {
        Diagnosis.Of(ClusterWith(BackupState.None), default).ShouldNotContain(BackupDiagnosis.NoCopy);
        Diagnosis.Of(ClusterWith(Read("04:02:30")), default).ShouldContain(BackupDiagnosis.NoCopy);
        (CopyState.Empty with { CopiedMs = Ms("04:02") }).Write(_folder.Path, Assert.Fail);
        Diagnosis.Of(ClusterWith(Read("04:02:30")), default).ShouldNotContain(BackupDiagnosis.NoCopy);
    }

    [Test]
    public void The_age_of_the_copy_is_shown()
    {
        (CopyState.Empty with { CopiedMs = Ms("04:02") }).Write(_folder.Path, Assert.Fail);
        var state = Read("04:02:30");
        var cluster = ClusterWith(state);
        StatusDocument.Text(cluster, color: false).ShouldMatch("copy of the backups of .* is 30 s old");
        using var json = StatusDocument.Json(cluster);
        JsonElement.Parse(json.Finish().Span).GetProperty("backup_copy_age_ms").GetInt64().ShouldBe(30_000);
        var check = MonitoringState.Of(cluster, null, default);
        (check.Code, check.Line.Contains(" copy_age=30s")).ShouldBe((MonitoringState.Ok, true));
        Metric("kvd_backup_copy_timestamp_seconds", state).ShouldBe(Ms("04:02") / 1000.0);
    }

    [TestCase("04:02", true, "is 30 s old, and the last attempt has failed")]
    [TestCase("02:02", false, "The last successful copy of the backups")]
    [TestCase("09:00", false, "have no successful copy")]
    public void A_copy_that_has_failed_or_is_late_or_misdated_is_reported(string clock, bool hasFailed, string words)
    {
        (CopyState.Empty with { CopiedMs = Ms(clock), HasFailed = hasFailed }).Write(_folder.Path, Assert.Fail);
        ShouldBeInStatus(Read("04:02:30"), words);
    }

    [Test]
    public void A_corrupt_state_of_the_copy_is_reported([Values("", "{}", "null")] string text)
    {
        File.WriteAllText(_folder.PathOf(CopyState.FileName), text);
        ShouldBeInStatus(Read("04:02:30"), "have no successful copy");
    }

    private static double Metric(string name, BackupState state) =>
        MetricTable.Rows.Single(row => row.Name == name).Read(new NodeSample { Backup = state.Report }).Single().Value;

    private static void ShouldBeReported(BackupState state, string words)
    {
        ShouldBeInStatus(state, words);
        Metric("kvd_backup_problem", state).ShouldBe(1);
    }

    private static void ShouldBeInStatus(BackupState state, string words)
    {
        var cluster = ClusterWith(state);
        StatusDocument.Remarks(cluster).ShouldContain(remark => remark.Contains(words));
        using var json = StatusDocument.Json(cluster);
        JsonElement.Parse(json.Finish().Span)
            .GetProperty("backup_problems")[0].GetString()!.ShouldContain(words);
        var check = MonitoringState.Of(cluster, null, default);
        (check.Code, check.Line.Contains(words)).ShouldBe((MonitoringState.Warning, true));
        Diagnosis.Of(cluster, default).ShouldContain(finding => finding.What.Contains(words));
    }

    private static ClusterHealth ClusterWith(BackupState state)
    {
        var topology = Samples.Topology();
        MemberAnswer[] answers = [.. topology.Members.Select(member => Samples.Answering(topology, member.Node))];
        var status =
            answers[0].Status! with { Backup = state.Report, NewestSnapshotMs = (ulong)(state.SnapshotMs ?? 0) };
        answers[0] = answers[0] with { Status = status };
        return new ClusterHealth(topology, answers);
    }

    private BackupState Read(string clock) => _scan.Read(Ms(clock), cluster: 9);

    private sealed class ManualTime : TimeProvider
    {
        public long Seconds { get; set; }

        public override long TimestampFrequency => 1;

        public override long GetTimestamp() => Seconds;
    }
}
