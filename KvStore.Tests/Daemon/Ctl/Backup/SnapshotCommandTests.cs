using System.Net.Sockets;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.Documents;
using KvStore.Tests.SnapshotFiles;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Backup;

[TestFixture]
internal sealed class SnapshotCommandTests
{
    private string _directory = null!;

    private string File => Path.Combine(_directory, "s");

    [SetUp]
    public void Create() => _directory = Directory.CreateTempSubdirectory("kvd-snapshot-").FullName;

    [TearDown]
    public void Delete() => Directory.Delete(_directory, recursive: true);

    [Test]
    public async Task A_partition_whose_export_is_lost_is_exported_again()
    {
        await using var node = ScriptedNode.Whole();
        var copies = 0;
        node.On(FrameType.Export, body =>
        {
            var request = ExportRequest.Decode(body);
            if (request.Partition != 3) return Part(request, 1, more: false);
            if (request.Copy == 0) return Part(request, (ulong)Interlocked.Increment(ref copies), more: true);
            return request.Copy == 1
                ? ScriptedReply.Of(FrameType.Error, ErrorReply.Refusal(KvError.NotFound, "gone", isWrite: false).Encode)
                : Part(request, request.Copy, more: false);
        });
        var saved = await CtlRun.AtAsync(node, "snapshot", "save", File, "--no-pause");
        saved.Code.ShouldBe(ExitCode.Done, saved.Error);
        copies.ShouldBe(2);
        var verified = await CtlRun.OfAsync("snapshot", "verify", File, "--json");
        verified.Code.ShouldBe(ExitCode.Done, verified.Error);
        verified.Documents[^1].GetProperty("records").GetString().ShouldBe("17");
    }

    [Test]
    public async Task After_a_lost_cut_all_partitions_begin_again([Values] bool isPipe)
    {
        var latches = 0;
        await using var node = ScriptedNode.Whole()
            .On(FrameType.Cut, body => Pinned(CutRequest.Decode(body).Action == CutAction.Latch ? Interlocked.Increment(ref latches) : 0))
            .On(FrameType.Export, body => ExportRequest.Decode(body) is var request && request is { Partition: 9, Copy: <= 16 }
                ? ScriptedReply.Of(FrameType.Error, ErrorReply.Refusal(KvError.NotFound, "gone", isWrite: false).Encode)
                : Part(request with { Number = request.Copy <= 16 ? 'a' : 'b' }, request.Copy, more: false));
        var saved = await CtlRun.AtAsync(node, "snapshot", "save", isPipe ? "-" : File, "--strict");
        saved.Code.ShouldBe(ExitCode.Done, saved.Error);

        using var point = new RestorePoint("", new MemoryStream(isPipe ? saved.OutBytes : System.IO.File.ReadAllBytes(File)));
        point.End.IsConsistent.ShouldBeTrue();
        point.Records().Select(put => (char)put.Key.Span[1]).ShouldBe(Enumerable.Repeat('b', 16));
    }

    [Test]
    public async Task Without_a_cut_the_snapshot_says_so_or_fails([Values] bool isStrict)
    {
        await using var node = Empty().On(FrameType.Cut, body => CutRequest.Decode(body) is { Action: CutAction.Release, Partition: 3 }
            ? ScriptedReply.Of(FrameType.Error, ErrorReply.Refusal(KvError.ConditionFailed, "the reason", isWrite: false).Encode)
            : Pinned(1));
        var run = await CtlRun.AtAsync(node, ["snapshot", "save", File, .. isStrict ? (string[])["--strict"] : []]);
        run.Code.ShouldBe(isStrict ? ExitCode.Refused : ExitCode.Partial);
        run.Error.ShouldContain("the reason");
        var sent = node.Received.Where(frame => frame.Type == FrameType.Cut).Select(frame => CutRequest.Decode(frame.Body)).ToList();
        sent.Where(cut => cut is { Action: CutAction.Latch, Partition: 0 }).Select(cut => (int)cut.LimitMs).ShouldBe([100, 300, 900]);
        sent.Count(cut => cut.Action == CutAction.Drop).ShouldBe(3 * 16);
        if (isStrict) Directory.GetFiles(_directory).ShouldBeEmpty();
        else (await CtlRun.OfAsync("snapshot", "info", File)).Out.ShouldContain("Not consistent");
    }

    [Test]
    public async Task A_host_whose_clock_is_wrong_dates_the_snapshot_by_that_of_the_cluster()
    {
        var hello = new HelloAck { Node = 1, ClusterId = Samples.ClusterId, TopologyVersion = 12, Features = Features.KnowsIds, TimeMs = 1_577_851_200_000 };
        await using var node = Empty().On(FrameType.Hello, _ => ScriptedReply.Of(FrameType.HelloAck, hello.Encode));
        var run = await CtlRun.AtAsync(node, "snapshot", "save", _directory);
        run.Error.ShouldContain("ahead of the cluster's");
        run.Out.ShouldMatch("(?s)kvd-20200101T04.*Consistent as of 2020-01-01T04");
    }

    [Test]
    public async Task An_interrupted_snapshot_leaves_nothing()
    {
        using var interrupt = new CancellationTokenSource();
        await using var node = ScriptedNode.Whole();
        node.On(FrameType.Export, body =>
        {
            var request = ExportRequest.Decode(body);
            if (request.Partition == 5) interrupt.Cancel();
            return request.Partition == 5 ? ScriptedReply.Silence : Part(request, 1, more: false);
        });
        var run = await CtlRun.OfAsync(["snapshot", "save", File, "--endpoints", node.Address], [], interrupted: interrupt.Token);
        run.Code.ShouldBe(ExitCode.Interrupted, run.Error);
        Directory.GetFiles(_directory).ShouldBeEmpty();
    }

    [Test]
    public async Task What_is_no_snapshot_is_named()
    {
        System.IO.File.WriteAllText(File, "something else");
        var run = await CtlRun.OfAsync("snapshot", "info", File);
        run.Code.ShouldBe(ExitCode.Unclassified);
        run.Error.ShouldContain("this is not a snapshot of kvd");
        (await CtlRun.OfAsync("snapshot", "info", File + "s")).Code.ShouldBe(ExitCode.Usage);
        (await CtlRun.OfAsync("snapshot", "save", File, "--keep", "3")).Error.ShouldContain("--keep needs a directory");
    }

    /// <summary>A lost cluster was replaced by a new one on the same hosts: the old snapshots are all that is left of its data.</summary>
    [Test]
    public async Task Snapshots_of_another_cluster_are_neither_counted_nor_deleted()
    {
        var lost = Path.Combine(_directory, "kvd-20200101T000000Z.snapshot");
        System.IO.File.WriteAllBytes(lost, SampleSnapshots.Write([]));
        (await SaveNightlyAsync(keep: 1)).ShouldNotBe(lost);
        System.IO.File.Exists(lost).ShouldBeTrue();
    }

    /// <summary>The clock was wrong once, or is wrong now. So either file may be the newest.</summary>
    [Test]
    public async Task The_new_snapshot_and_one_with_a_later_name_both_stay()
    {
        var later = Path.Combine(_directory, "kvd-20990101T000000Z.snapshot");
        System.IO.File.Move(await SaveNightlyAsync(keep: 1), later);
        var saved = await SaveNightlyAsync(keep: 1);
        Directory.GetFiles(_directory).ShouldBe([saved, later], ignoreOrder: true);
    }

    /// <summary>They may fill the disk, and then no snapshot would ever succeed again.</summary>
    [Test]
    public async Task What_a_killed_save_left_goes_before_the_next_one_begins()
    {
        System.IO.File.WriteAllText(Path.Combine(_directory, "kvd-20261217T030000Z.snapshot.part"), "");
        await using var node = ScriptedNode.Whole().Refuse(FrameType.Export, ErrorReply.Refusal(KvError.Unauthorized, "no", isWrite: false));
        (await CtlRun.AtAsync(node, "snapshot", "save", _directory)).Code.ShouldBe(ExitCode.Unauthorized);
        Directory.GetFiles(_directory).ShouldBeEmpty();
    }

    /// <summary>On some network mounts, a host does not see the locks of another, and takes its file for a leftover.</summary>
    [Test]
    public async Task A_save_does_not_complete_the_file_of_another_host([Values("--incremental", "--keep=1")] string option)
    {
        // With this clock, both hosts choose the same name for a snapshot.
        var hello = new HelloAck { Node = 1, ClusterId = Samples.ClusterId, TopologyVersion = 12, Features = Features.KnowsIds };
        ScriptedNode Node(ulong timeMs) => Empty()
            .On(FrameType.Hello, _ => ScriptedReply.Of(FrameType.HelloAck, (hello with { TimeMs = timeMs }).Encode));
        await using ScriptedNode earlier = Node(1_577_851_200_000), first = Node(1_577_937_600_000), second = Node(1_577_937_600_000);
        (await CtlRun.AtAsync(earlier, "snapshot", "save", _directory)).Code.ShouldBe(ExitCode.Done);

        using CountdownEvent firstWrites = new(1), secondWrites = new(1), firstHasEnded = new(1);
        first.On(FrameType.Export, body => Meet(body, firstWrites, secondWrites));
        second.On(FrameType.Export, body => Meet(body, secondWrites, firstHasEnded));
        var saving = Task.Run(() => CtlRun.AtAsync(first, "snapshot", "save", _directory, option));
        firstWrites.Wait(TimeSpan.FromMinutes(1)).ShouldBeTrue();
        System.IO.File.Delete(Directory.GetFiles(_directory, "*.part", SearchOption.AllDirectories).Single());
        System.IO.File.Delete(Path.Combine(_directory, SnapshotDirectory.LockName));
        var other = Task.Run(() => CtlRun.AtAsync(second, "snapshot", "save", _directory, option));
        var (saved, list) = (await saving, await CtlRun.OfAsync("snapshot", "list", _directory));
        firstHasEnded.Signal();

        saved.Error.ShouldContain("give each host a directory of its own");
        list.Out.ShouldContain("restore points  1: 2020-01-01");
        (await other).Code.ShouldBe(ExitCode.Done);
        (await CtlRun.OfAsync("snapshot", "verify", _directory)).Out.ShouldContain("as of 2020-01-02");

        static ScriptedReply Meet(byte[] body, CountdownEvent reached, CountdownEvent awaited)
        {
            if (ExportRequest.Decode(body).Partition == 0 && !reached.IsSet && reached.Signal()) awaited.Wait(TimeSpan.FromMinutes(1));
            return NoRecords;
        }
    }

    /// <summary>Arrow up and Enter after a mistake: the snapshot from before it is the only one. And as root, one could replace /dev/null.</summary>
    [Test]
    public async Task What_exists_is_not_replaced([Values] bool isFile)
    {
        using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        if (isFile) System.IO.File.WriteAllText(File, "older");
        else socket.Bind(new UnixDomainSocketEndPoint(File));
        await using var node = Empty();
        var run = await CtlRun.AtAsync(node, "snapshot", "save", File);
        run.Code.ShouldBe(ExitCode.Unclassified);
        run.Error.ShouldContain($"'{File}' exists already: name another file");
        Directory.GetFiles(_directory).ShouldBe([File]);
        if (isFile) System.IO.File.ReadAllText(File).ShouldBe("older");
    }

    /// <summary>The nightly job is unattended.</summary>
    [Test]
    public async Task A_node_that_restarts_when_the_snapshot_begins_is_waited_for()
    {
        var refused = 0;
        await using var node = Empty();
        var ack = new HelloAck { Node = 1, ClusterId = Samples.ClusterId, TopologyVersion = 12 };
        var stopping = ErrorReply.Refusal(KvError.ShuttingDown, "the node stops", isWrite: false);

        // One connect repeats up to nine closed handshakes, depending on its jitter. Each refusal fails a connect.
        node.On(FrameType.Hello, _ => Interlocked.Increment(ref refused) switch
        {
            <= 9 => ScriptedReply.Close,
            <= 12 => ScriptedReply.Of(FrameType.Error, stopping.Encode),
            _ => ScriptedReply.Of(FrameType.HelloAck, ack.Encode),
        });
        var run = await CtlRun.OfAsync("snapshot", "save", File, "--endpoints", node.Address);
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        run.Error.ShouldContain("retrying");
    }

    /// <summary>This is refused at once, so a mere number of attempts would be used up within seconds.</summary>
    [Test]
    public async Task Minutes_without_a_majority_do_not_end_a_snapshot()
    {
        await using var node = ScriptedNode.Whole();
        var refused = 0;
        node.On(FrameType.Export, body => ExportRequest.Decode(body) is { Partition: 3 } && refused++ < 20
            ? ScriptedReply.Of(FrameType.Error, (ErrorReply.Refusal(KvError.NoQuorum, "no", isWrite: false) with { Retryable = false }).Encode)
            : NoRecords);
        var run = await CtlRun.OfAsync("snapshot", "save", File, "--endpoints", node.Address);
        run.Code.ShouldBe(ExitCode.Partial, run.Error);
        (await CtlRun.OfAsync("snapshot", "info", File)).Out.ShouldContain("Not consistent");
    }

    [Test]
    public async Task A_snapshot_waits_no_longer_than_allowed()
    {
        await using var node = ScriptedNode.Whole()
            .Refuse(FrameType.Export, ErrorReply.Refusal(KvError.NoQuorum, "1 of 3 answered", isWrite: false) with { Retryable = false });
        var run = await CtlRun.AtAsync(node, "snapshot", "save", File);
        run.Code.ShouldBe(ExitCode.Refused, run.Error);
        run.Error.ShouldContain("retrying for 27 s");
    }

    [Test]
    public async Task An_export_says_what_it_waits_for_and_waits_no_longer_than_allowed()
    {
        await using var node = ScriptedNode.Whole()
            .Refuse(FrameType.Scan, ErrorReply.Refusal(KvError.NoQuorum, "1 of 3 answered", isWrite: false) with { Retryable = false });
        var run = await CtlRun.AtAsync(node, "export");
        run.Code.ShouldBe(ExitCode.Refused, run.Error);
        run.Error.ShouldMatch(@"^kvctl: 1 of 3 answered; retrying for 2\d s\n.*no_quorum");
        run.Error.Split("retrying").Length.ShouldBe(2, "each reason once");
    }

    [Test]
    public async Task An_export_that_is_lost_every_time_is_not_reported_as_a_missing_key()
    {
        await using var node = ScriptedNode.Whole().Refuse(FrameType.Export, ErrorReply.Refusal(KvError.NotFound, "this copy has ended", isWrite: false));
        var run = await CtlRun.AtAsync(node, "snapshot", "save", File);
        run.Code.ShouldBe(ExitCode.Unclassified, run.Error);
        run.Error.ShouldContain("this copy has ended");
    }

    [Test]
    public async Task A_restore_that_ends_half_way_does_not_say_that_nothing_was_applied()
    {
        await using var node = ScriptedNode.Whole();
        var writes = 0;
        node.On(FrameType.Write, _ => Interlocked.Increment(ref writes) == 1
            ? ScriptedReply.Of(FrameType.WriteReply, output => WriteReply.Encode(output, Samples.StrongWrite))
            : ScriptedReply.Of(FrameType.Error, ErrorReply.Refusal(KvError.Unauthorized, "no", isWrite: true).Encode));
        System.IO.File.WriteAllBytes(File, SampleSnapshots.Write([SampleSnapshots.Records(([1], [1], 5, 0))], [SampleSnapshots.Records(([2], [1], 5, 0))]));
        var run = await CtlRun.AtAsync(node, "snapshot", "restore", File, "--json");
        run.Code.ShouldBe(ExitCode.Partial, run.Error);
        run.Documents[^1].GetProperty("outcome").ValueKind.ShouldBe(System.Text.Json.JsonValueKind.Null);
        run.Error.ShouldContain("--merge");
    }

    [Test]
    public async Task A_merge_after_which_records_are_missing_is_not_done()
    {
        await using var node = Empty();
        System.IO.File.WriteAllBytes(File, SampleSnapshots.Write([SampleSnapshots.Records(([1], [1], 5, 0))]));
        var run = await CtlRun.AtAsync(node, "snapshot", "restore", File, "--merge");
        run.Code.ShouldBe(ExitCode.Partial, run.Error);
        run.Out.ShouldContain("it differs from the snapshot");
    }

    [Test]
    public async Task Records_that_have_expired_since_are_not_restored()
    {
        await using var node = Empty();
        System.IO.File.WriteAllBytes(File, SampleSnapshots.Write([SampleSnapshots.Records(([1], [1], 5, 6))]));
        var run = await CtlRun.AtAsync(node, "snapshot", "restore", File);
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        run.Out.ShouldContain("expired since the snapshot: 1");
        node.Received.ShouldNotContain(r => r.Type == FrameType.Write);
    }

    private static ScriptedReply Pinned(int export) => ScriptedReply.Of(FrameType.CutReply, new CutReply(1, (ulong)export, false, 0).Encode);

    private static ScriptedReply NoRecords => ScriptedReply.Of(FrameType.ExportReply, new ExportReply(1, 1, More: false, 7, 318, default).Encode);

    /// <summary>A cluster in which no partition has a record.</summary>
    private static ScriptedNode Empty() => ScriptedNode.Whole().On(FrameType.Export, _ => NoRecords);

    /// <returns>The file.</returns>
    private async Task<string> SaveNightlyAsync(int keep)
    {
        await using var node = Empty();
        var run = await CtlRun.AtAsync(node, "snapshot", "save", _directory, "--keep", $"{keep}", "--json");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        return run.Documents[^1].GetProperty("file").GetString()!;
    }

    /// <summary>One record in each part; its key rises with the part's number.</summary>
    private static ScriptedReply Part(ExportRequest request, ulong copy, bool more)
    {
        var records = SampleSnapshots.Records(([(byte)request.Partition, (byte)request.Number], [1], 5, 0));
        return ScriptedReply.Of(FrameType.ExportReply, new ExportReply(1, copy, more, 7, 318, records).Encode);
    }
}
