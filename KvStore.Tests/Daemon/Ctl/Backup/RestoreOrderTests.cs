using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.History;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.SnapshotFiles.SampleSnapshots;

namespace KvStore.Tests.Daemon.Ctl.Backup;

/// <summary>A restore sends one partition after the other, and without idempotency ids.</summary>
internal sealed class RestoreOrderTests
{
    [Test]
    public async Task Records_whose_reply_is_lost_count_as_written()
    {
        await using var scene = new UndoScene(prefix: "");
        var path = Path.Combine(scene.Folder, "saved");
        var records = Enumerable.Range(100, 60).Select(n => (Bytes($"k{n}"), Bytes($"v{n}"), 1UL, 0UL));
        File.WriteAllBytes(path, Write([[Records([.. records])]]));
        var writes = 0;
        var lost = new ErrorReply { Code = KvError.DeadlineExceeded, Outcome = Outcome.Unknown, Message = "no answer" };
        scene.Gateway.AfterWrite = () => ++writes == 2 ? ScriptedReply.Of(FrameType.Error, lost.Encode) : null;

        var run = await scene.RunAsync("snapshot", "restore", path, "--merge", "--json");

        run.Code.ShouldBe(0, run.Out + run.Error);
        run.Out.ShouldContain("""
            "written":"60","kept":"0"
            """);
        scene.ValueOf("k159").ShouldBe("v159");
    }

    private static byte[] Bytes(string text) => System.Text.Encoding.UTF8.GetBytes(text);
}
