using System.Text;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Backup.Restoring;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.SnapshotFiles;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Backup;

/// <summary>Snapshots on standard input and output.</summary>
internal sealed class SnapshotPipeTests
{
    /// <summary>Several chunks of the temporary file. Every other partition has a first attempt that does not count.</summary>
    private static readonly byte[] s_snapshot = SampleSnapshots.Write([.. Enumerable.Range(0, 4).Select(partition => new[] { Part(partition) })]);

    [Test]
    public async Task A_stream_that_is_cut_or_changed_anywhere_is_refused_before_any_request()
    {
        await using var node = ScriptedNode.Whole();
        var writes = 0;
        node.On(FrameType.Write, _ =>
        {
            Interlocked.Increment(ref writes);
            return ScriptedReply.Silence;
        });
        for (var place = 0; place < 100; place++)
        {
            var at = (int)((s_snapshot.Length - 1L) * place / 99);
            byte[] changed = [.. s_snapshot];
            changed[at] ^= 0x10;
            foreach (var stream in (byte[][])[s_snapshot[..at], changed])
            {
                var run = await CtlRun.OfAsync(["snapshot", "restore", "-", "--merge", "--endpoints", node.Address], [], stream);
                run.Code.ShouldBe(ExitCode.Refused, $"byte {at}: {run.Error}");
                run.Error.ShouldContain("nothing was changed");
                (await CtlRun.OfAsync(["snapshot", "verify", "-"], [], stream)).Code.ShouldBe(ExitCode.Unclassified, $"byte {at}");
            }
        }

        writes.ShouldBe(0);
    }

    [Test]
    public async Task An_export_from_a_pipe_has_each_record_once()
    {
        var run = await CtlRun.OfAsync(["snapshot", "export", "-"], [], s_snapshot);
        run.Documents.Select(record => record.GetProperty("key").GetProperty("utf8").GetString()).ShouldBe(["key0", "key1", "key2", "key3"]);
        (await CtlRun.OfAsync(["snapshot", "export", "-", "key2", "--json"], [], s_snapshot)).Document.GetRawText().ShouldBe(run.Documents[2].GetRawText());
    }

    [Test]
    public async Task A_saved_stream_verifies_and_has_nothing_else_in_it()
    {
        await using var node = ScriptedNode.Whole();
        node.On(FrameType.Export, _ => ScriptedReply.Of(FrameType.ExportReply, new ExportReply(1, 1, false, 7, 318, Part(0)).Encode));
        var saved = await CtlRun.AtAsync(node, "snapshot", "save", "-");
        saved.Error.ShouldStartWith("standard output: complete");
        (await CtlRun.OfAsync(["snapshot", "info", "-"], [], saved.OutBytes)).Out.ShouldStartWith("standard input: complete and intact");
    }

    [Test]
    public async Task Terminals_and_a_missing_temporary_directory_are_named()
    {
        (await CtlRun.OfAsync(["snapshot", "save", "-"], [], outIsTerminal: true)).Error.ShouldContain("standard output is a terminal");
        (await CtlRun.OfAsync(["snapshot", "save", "-", "--json"], [])).Error.ShouldContain("--json and - cannot be used together");
        (await CtlRun.OfAsync(["snapshot", "restore", "-"], [], isTerminal: true)).Error.ShouldContain("standard input is a terminal");
        (await CtlRun.OfAsync(["snapshot", "export", "-"], new() { ["TMPDIR"] = "/nonexistent" }, s_snapshot)).Error.ShouldContain("Set TMPDIR");
    }

    [Test]
    public void The_copy_of_a_pipe_has_no_name_and_no_plain_text([Values(0, 1, 256 << 10, (512 << 10) + 1)] int length)
    {
        var directory = Directory.CreateTempSubdirectory("kvd-test-");
        var plain = Encoding.ASCII.GetBytes(new string('s', length));
        using var pipe = new RewindablePipe(new MemoryStream(plain), directory.FullName);
        for (var pass = 0; pass < 2; pass++)
        {
            pipe.Position = 0;
            using var copy = new MemoryStream();
            pipe.CopyTo(copy);
            copy.ToArray().AsSpan().SequenceEqual(plain).ShouldBeTrue($"pass {pass}");
        }

        var descriptor = Directory.GetFiles("/proc/self/fd").Single(link => new FileInfo(link).LinkTarget?.Contains(directory.Name) == true);
        KvStore.Daemon.Config.InputFile.ReadBytes(descriptor).AsSpan().IndexOf("ssssssss"u8).ShouldBe(-1);
        directory.Delete(recursive: false);
    }

    [TestCase("", "the input is empty")]
    [TestCase("\x1f\x8b\x08", "compressed with gzip: pipe the output of 'zcat FILE'")]
    [TestCase("\x28\xb5\x2f\xfd", "compressed with zstd")]
    [TestCase("age-encryption.org/v1\n", "encrypted with age")]
    [TestCase("\x8c\x0d\x04\x09", "encrypted with OpenPGP")]
    [TestCase("Salted__", "encrypted with OpenSSL")]
    [TestCase("nohup: ignoring input\nKVDSNAP1", "'tail -c +23 FILE > NEW'")]
    public Task Every_reader_says_what_other_input_is(string input, string message) =>
        AllRefuseAsync(Encoding.Latin1.GetBytes(input), message);

    [Test]
    public Task Every_reader_says_how_to_cut_off_what_follows() =>
        AllRefuseAsync([.. s_snapshot, .. "done\n"u8], $"'head -c {s_snapshot.Length} FILE > NEW'");

    private static async Task AllRefuseAsync(byte[] input, string message)
    {
        await using var node = ScriptedNode.Whole();
        foreach (var reader in (string[])["info", "verify", "export", "restore", "drill"])
        {
            var run = await CtlRun.OfAsync(["snapshot", reader, "-", "--endpoints", node.Address], [], input);
            run.Code.ShouldNotBe(ExitCode.Done);
            run.Error.ShouldContain(message, customMessage: reader);
        }
    }

    private static byte[] Part(int number)
    {
        var value = new byte[100_000];
        new Random(number).NextBytes(value);
        return SampleSnapshots.Records((Encoding.ASCII.GetBytes($"key{number}"), value, 1, 0));
    }
}
