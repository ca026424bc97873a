using System.Text;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.Documents;
using KvStore.Tests.Daemon.Ctl.Framework;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Services;

[TestFixture]
internal sealed class WatchCommandTests
{
    private static readonly ScriptedReply s_revoked =
        ScriptedReply.Of(FrameType.Error, ErrorReply.Refusal(KvError.Unauthorized, "the token was revoked", isWrite: false).Encode);

    [TestCase("", "put\t{a}1\tx\\x0asynced\\x1b\\\\x0a é\\xc2\\x85\nsynced\nput\t{a}2\ty\ndelete\t{a}1\tlease\n")]
    [TestCase("--keys-only", "put\t{a}1\nsynced\nput\t{a}2\ndelete\t{a}1\tlease\n")]
    public async Task Each_event_is_one_line_until_the_watch_is_refused(string option, string printed)
    {
        await using var node = Answering(
            Listing(Put("{a}1", "x\nsynced\u001b\\x0a é\u0085")), Changes(Put("{a}2", "y"), Put("{a}1", "") with { Kind = ChangeKind.LeaseEnded }));
        var run = await CtlRun.AtAsync(node, ["watch", "{a}", .. option.Split(' ', StringSplitOptions.RemoveEmptyEntries)]);
        (run.Code, run.Out).ShouldBe((ExitCode.Unauthorized, printed));
        run.Error.ShouldContain("the token was revoked");
    }

    [TestCase(true, "put\t{a}\\xe2\\x80\\xae\tx\\xe2\\x80\\x8b\n")]
    [TestCase(false, "put\t{a}\u202e\tx\u200b\n")]
    public async Task Invisible_characters_are_escaped_only_on_a_terminal(bool isTerminal, string line)
    {
        await using var node = Answering(Listing(Put("{a}\u202e", "x\u200b")));
        string[] words = ["--endpoints", node.Address, "--timeout", "30s", "watch", "{a}"];
        (await CtlRun.OfAsync(words, [], outIsTerminal: isTerminal)).Out.ShouldBe($"{line}synced\n");
    }

    [Test]
    public async Task Json_has_previous_values_and_marks_a_gap()
    {
        await using var node = Answering(Listing(Put("{a}", "1")), Changes(Put("{a}", "2")), Listing());
        var run = await CtlRun.AtAsync(node, "watch", "--key", "{a}", "--json");
        run.Documents[..^1].Select(one => $"{one.GetProperty("event")} {one.GetProperty("previous")} {one.GetProperty("cause")} {one.GetProperty("gap")}")
            .ShouldBe(["put   False", "synced   False", "put {\"utf8\":\"1\"}  False", "delete {\"utf8\":\"2\"} unknown True"]);
        run.Documents[^1].GetProperty("error").GetString().ShouldBe("unauthorized");
        ChangesRequest.Decode(node.Received.First(request => request.Type == FrameType.Changes).Body).IsKey.ShouldBeTrue();
    }

    [Test]
    public async Task A_copy_that_is_too_large_names_the_option()
    {
        await using var node = Answering(Listing(Put("{a}", new string('x', 2_000))));
        var run = await CtlRun.AtAsync(node, "watch", "{a}", "--max-memory", "1KiB");
        (run.Code, run.Out).ShouldBe((ExitCode.Refused, ""));
        run.Error.ShouldContain("raise --max-memory");
    }

    [Test]
    public async Task A_closed_output_ends_it_without_a_message()
    {
        await using var node = Answering(Listing());
        using var error = new StringWriter();
        await using var output = new LostStream(new OutputClosedException());
        var streams = new CtlStreams { Out = output, Error = error, OpenInput = () => Stream.Null, Environment = _ => null };
        (await CtlMain.RunAsync(["--endpoints", node.Address, "--timeout", "30s", "watch", "{a}"], streams, default)).ShouldBe(ExitCode.Done);
        error.ToString().ShouldBeEmpty();
    }

    [TestCase("watch", 2, "'watch' needs PREFIX")]
    [TestCase("watch a b", 2, "put -- before the command")]
    [TestCase("watch a --settle 1s", 2, "give one after --")]
    [TestCase("watch a --settle 2h -- true", 2, "a duration up to 1h")]
    [TestCase("watch a --max-memory 0", 2, "is not a size")]
    [TestCase("watch --key ", 2, "a key cannot be empty")]
    public async Task A_wrong_command_line_sends_nothing(string line, int code, string message)
    {
        await using var node = Answering();
        var run = await CtlRun.AtAsync(node, line.Split(' '));
        run.Code.ShouldBe(code);
        run.Error.ShouldContain(message);
        node.Received.ShouldBeEmpty();
    }

    [TestCase("watch a -- /no/such/program", 127, "no such file")]
    [TestCase("watch a -- /etc/passwd", 126, "not an executable")]
    public async Task A_program_that_cannot_run_starts_no_watch(string line, int code, string message)
    {
        await using var node = Answering();
        var run = await CtlRun.AtAsync(node, line.Split(' '));
        run.Code.ShouldBe(code);
        run.Error.ShouldContain(message);
        node.Received.Select(frame => frame.Type).ShouldBeSubsetOf([FrameType.Topology, FrameType.ServiceReport]);
    }

    /// <summary>A node that answers one poll with each of the news, and then refuses the token.</summary>
    private static ScriptedNode Answering(params PartitionChanges[] news)
    {
        var node = new ScriptedNode();
        var sample = Samples.Topology();
        var topology = sample with { Members = [.. sample.Members.Select(member => member with { Address = node.Address })], Level = FeatureLevel.Newest };
        return node.On(FrameType.Topology, _ => ScriptedReply.Of(FrameType.TopologyReply, topology.Encode)).On(FrameType.Changes, body =>
        {
            if (ChangesRequest.Decode(body).Positions is not [var position] || position.Index >= (ulong)news.Length) return s_revoked;
            var next = news[position.Index] with { Position = new FeedPosition(position.Partition, 1, position.Index + 1) };
            return ScriptedReply.Of(FrameType.ChangesReply, new ChangesReply { Node = 1, TimeMs = 1, Partitions = [next] }.Encode);
        });
    }

    private static PartitionChanges Changes(params KeyChange[] changes) => new() { Position = default, Changes = changes };

    private static PartitionChanges Listing(params KeyChange[] records) => Changes(records) with { BeginsListing = true };

    private static KeyChange Put(string key, string value) =>
        new(ChangeKind.Put, new ScanRecord(Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(value), Samples.Revision, null));
}
