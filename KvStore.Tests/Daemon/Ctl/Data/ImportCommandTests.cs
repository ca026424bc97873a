using System.Text;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.Documents;
using KvStore.Tests.Daemon.Ctl.Framework;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

[TestFixture]
internal sealed class ImportCommandTests
{
    [Test]
    public async Task What_is_exported_can_be_imported_and_the_later_line_wins()
    {
        await using var node = ScriptedNode.Whole();
        var lines = string.Concat(Enumerable.Range(0, 3_000).Select(i => $"{{\"key\":\"k{i % 1_000}\",\"value\":\"{i}\"}}\n"));
        var imported = await ImportAsync(node, lines, "--json");
        imported.Code.ShouldBe(ExitCode.Done, imported.Error);
        imported.Document.GetProperty("written").GetString().ShouldBe("3000");

        var exported = await CtlRun.AtAsync(node, "export", "k");
        exported.Documents.Length.ShouldBe(1_000);
        exported.Documents.Select(d => int.Parse(d.GetProperty("value").GetProperty("utf8").GetString()!)).Order().ShouldBe(Enumerable.Range(2_000, 1_000));
        (await ImportAsync(node, exported.Out)).Out.ShouldBe("Records written: 1,000.\n");
    }

    [Test]
    public async Task An_expiry_stays_the_moment_that_it_is()
    {
        await using var node = ScriptedNode.Whole();
        await ImportAsync(node, "{\"key\":\"k\",\"value\":\"v\",\"expires_at\":\"2126-12-24T18:00:00.123Z\"}");
        var put = WriteRequestView.Decode(node.Only(FrameType.Write)).First;
        (put.Flags, put.ExpiryMs).ShouldBe((OperationFlags.Expiry | OperationFlags.PointInTime, 4_953_808_800_123UL));
    }

    [Test]
    public async Task An_import_that_insists_stops_at_a_wrong_line_and_resumes_from_there()
    {
        await using var node = ScriptedNode.Whole();
        const string good = "{\"key\":\"a\",\"value\":\"1\"}\n\n";
        var run = await ImportAsync(node, good + "{\"key\":\"b\"}\n", "--yes");
        run.Code.ShouldBe(ExitCode.Partial);
        run.Error.ShouldContain("line 3: \"value\" is missing");
        run.Error.ShouldContain($"records written: 1; continue with --offset {good.Length}");

        var next = await ImportAsync(node, good + "{\"key\":\"b\",\"value\":\"2\"}", "--offset", $"{good.Length}");
        next.Out.ShouldBe("Records written: 1.\n");
        (await CtlRun.AtAsync(node, "get", "a", "b", "--raw")).Out.ShouldBe("12");
    }

    [TestCase("[7]", "expected an object such as")]
    [TestCase("{", "not JSON")]
    [TestCase("{\"key\":\"k\",\"value\":\"v\",\"expires_at\":\"03/04/2031\"}", "line 1: \"expires_at\" must be a time in ISO 8601")]
    [TestCase("{\"key\":\"k\",\"value\":\"v\",\"expires\":null}", "unknown field \"expires\"")]
    [TestCase("{\"key\":\"k\",\"value\":\"v\",\"expires_at\":\"soon\"}", "\"expires_at\" must be a time")]
    [TestCase("{\"schema\":\"kvd.write/1\",\"key\":\"k\",\"value\":\"v\"}", "a document of another kind")]
    public async Task An_invalid_record_is_refused(string line, string message)
    {
        await using var node = ScriptedNode.Whole();
        var run = await ImportAsync(node, line);
        run.Error.ShouldContain(message);
        run.Error.ShouldNotContain("--offset");
        node.Received.ShouldNotContain(r => r.Type == FrameType.Write);
    }

    /// <summary>A node that restarts must not end an import that has run for an hour.</summary>
    [Test]
    public async Task A_refused_batch_is_sent_again()
    {
        await using var node = ScriptedNode.Whole();
        var refused = 0;
        node.On(FrameType.Write, _ => Interlocked.Increment(ref refused) == 1
            ? ScriptedReply.Of(FrameType.Error, ErrorReply.Refusal(KvError.DiskFull, "full", isWrite: true).Encode)
            : ScriptedReply.Of(FrameType.WriteReply, output => WriteReply.Encode(output, Samples.StrongWrite)));
        var run = await ImportAsync(node, "{\"key\":\"k\",\"value\":\"v\"}");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        refused.ShouldBe(2);
    }

    /// <summary>The consumer of the records, such as an import at the other end of a pipe, would take them for all.</summary>
    [Test]
    public async Task A_page_that_fails_is_asked_for_again()
    {
        await using var node = ScriptedNode.Whole();
        var failed = false;
        node.On(FrameType.Scan, _ =>
        {
            if (failed)
            {
                return ScriptedReply.Of(
                    FrameType.ScanReply,
                    output => ScanReply.Encode(output, new ScanPage { Records = [new ScanRecord("k"u8.ToArray(), "v"u8.ToArray(), Samples.Revision, null)] }));
            }

            failed = true;
            return ScriptedReply.Of(FrameType.Error, ErrorReply.Refusal(KvError.DeadlineExceeded, "late", isWrite: false).Encode);
        });
        var run = await CtlRun.AtAsync(node, "export");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        run.Documents.Length.ShouldBe(1);
    }

    [Test]
    public async Task An_import_that_ends_half_way_does_not_say_that_nothing_was_applied()
    {
        await using var node = ScriptedNode.Whole();
        var writes = 0;
        node.On(FrameType.Write, _ => Interlocked.Increment(ref writes) == 1
            ? ScriptedReply.Of(FrameType.WriteReply, output => WriteReply.Encode(output, Samples.StrongWrite))
            : ScriptedReply.Of(FrameType.Error, ErrorReply.Refusal(KvError.Unauthorized, "no", isWrite: true).Encode));
        var run = await ImportAsync(node, "{\"key\":\"a\",\"value\":\"1\"}\n{\"key\":\"b\",\"value\":\"2\"}\n");
        run.Code.ShouldBe(ExitCode.Partial, run.Error);
        run.Error.ShouldContain("records written: 1");
        run.Error.ShouldNotContain("not_applied");
    }

    [Test]
    public async Task An_import_whose_pipe_is_idle_can_be_interrupted_and_says_where_to_resume()
    {
        await using var node = ScriptedNode.Whole();
        using var interrupt = new CancellationTokenSource();
        using var error = new StringWriter();
        using var input = new IdlePipe("{\"key\":\"a\",\"value\":\"1\"}\n", interrupt.Cancel);
        var streams = new CtlStreams { Out = Stream.Null, Error = error, OpenInput = () => input, Environment = _ => null };
        var run = CtlMain.RunAsync(["import", "-", "--endpoints", node.Address], streams, interrupt.Token);
        (await run.WaitAsync(TimeSpan.FromSeconds(30))).ShouldBe(ExitCode.Interrupted);
        error.ToString().ShouldContain("records written: 0; continue with --offset 0");
    }

    /// <summary>Another file, or one that was made again.</summary>
    [Test]
    public async Task An_offset_behind_the_end_is_no_import_that_is_done()
    {
        await using var node = ScriptedNode.Whole();
        const string line = "{\"key\":\"a\",\"value\":\"1\"}\n";
        var run = await ImportAsync(node, line, "--offset", $"{line.Length + 1}");
        run.Code.ShouldBe(ExitCode.Usage, run.Out);
        run.Error.ShouldContain($"--offset {line.Length + 1}: the input has only {line.Length} bytes");
        (await ImportAsync(node, line, "--offset", $"{line.Length}")).Code.ShouldBe(ExitCode.Done);
    }

    /// <summary>`kvctl import --json` onto a full disk: the progress is shown by a thread of its own, whose exception would end the process.</summary>
    [Test]
    public async Task An_output_that_takes_no_progress_does_not_end_an_import()
    {
        await using var node = ScriptedNode.Whole();
        using var error = new StringWriter();
        using var output = new LostStream(new IOException("the disk is full"));
        using var input = new LatePipe("{\"key\":\"a\",\"value\":\"1\"}\n", output.Lost);
        var streams = new CtlStreams { Out = output, Error = error, OpenInput = () => input, Environment = _ => null };
        (await CtlMain.RunAsync(["import", "-", "--json", "--endpoints", node.Address], streams, CancellationToken.None)).ShouldBe(ExitCode.Unclassified);
        error.ToString().ShouldContain("the disk is full");
        node.Only(FrameType.Write).ShouldNotBeEmpty();
    }

    private static Task<CtlRun> ImportAsync(ScriptedNode node, string lines, params string[] words) =>
        CtlRun.OfAsync(["import", "-", "--endpoints", node.Address, "--timeout", "30s", .. words], [], Encoding.UTF8.GetBytes(lines));

    /// <summary>Gives a text. Who reads on waits for ever, whatever the token says.</summary>
    private sealed class IdlePipe(string text, Action idle) : MemoryStream(Encoding.UTF8.GetBytes(text))
    {
        public override bool CanSeek => false;

        public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            if (Read(buffer.Span) is > 0 and var read) return read;
            idle();
            return await new TaskCompletionSource<int>().Task;
        }
    }

    /// <summary>Gives a text after something has happened.</summary>
    private sealed class LatePipe(string text, Task before) : MemoryStream(Encoding.UTF8.GetBytes(text))
    {
        public override bool CanSeek => false;

        public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            await before;
            return Read(buffer.Span);
        }
    }
}
