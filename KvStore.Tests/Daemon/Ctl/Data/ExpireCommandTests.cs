using KvStore.Daemon.Ctl;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl.History;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

/// <summary>`expire` and `put --keep-ttl`, alone and in batches.</summary>
[Parallelizable]
internal sealed class ExpireCommandTests
{
    private const ulong HourMs = UndoScene.HourMs;

    [Test]
    public async Task They_change_only_the_expiry_or_only_the_value_even_if_writes_are_fast_by_default()
    {
        await using var scene = UndoScene.Manual();
        scene.Gateway.Variables["KVCTL_CONSISTENCY"] = "fast";
        scene.Put("k", "old");

        (await scene.RunAsync("expire", "k", "1h")).Out.ShouldStartWith("applied (strong");
        var expiryMs = scene.Read("k").ExpiresAtMs!.Value;
        expiryMs.ShouldBeInRange(scene.LogMs + HourMs - 60_000, scene.LogMs + HourMs);
        (await scene.RunAsync("put", "k", "new", "--keep-ttl")).Out.ShouldStartWith("applied (strong");
        StateOf(scene).ShouldBe(("new", expiryMs));
        (await scene.RunAsync("expire", "k", "never", "-q")).Code.ShouldBe(ExitCode.Done);
        StateOf(scene).ShouldBe(("new", null));

        scene.Gateway.Piped = """
            {"op":"expire","key":"k","expires_at":"2100-01-01T00:00:00Z"}
            {"op":"put","key":"k","value":"batch","keep_ttl":true}
            """;
        (await scene.RunAsync("batch", "-")).Code.ShouldBe(ExitCode.Done);
        StateOf(scene).ShouldBe(("batch", 4_102_444_800_000UL));
    }

    [Test]
    public async Task The_status_tells_a_missing_key_from_a_failed_condition()
    {
        await using var scene = UndoScene.Manual();
        var missing = await scene.RunAsync("expire", "k", "1h");
        missing.Code.ShouldBe(ExitCode.NotFound);
        missing.Error.ShouldContain("'k' does not exist");
        scene.Gateway.Piped = """{"op":"persist","key":"k"} {"op":"persist","key":"k"}""";
        (await scene.RunAsync("batch", "-")).Code.ShouldBe(ExitCode.NotFound);
        (await scene.RunAsync("batch", "-", "--per-partition")).Code.ShouldBe(ExitCode.NotFound);

        scene.Put("k", "v");
        (await scene.RunAsync("expire", "k", "1h", "--if-version", "1.1")).Code.ShouldBe(ExitCode.ConditionFailed);
        scene.Write(
            WriteOperation.Grant("k"u8.ToArray(), 7, TimeSpan.FromHours(1)),
            WriteOperation.Put("k", "v") with { Lease = 7 });
        var leased = await scene.RunAsync("expire", "k", "never");
        leased.Code.ShouldBe(ExitCode.ConditionFailed);
        leased.Error.ShouldContain("attached to a lease");
    }

    [Test]
    public async Task An_undo_brings_the_old_expiry_back()
    {
        await using var scene = UndoScene.Manual();
        scene.Put("k", "v");
        (await scene.RunAsync("expire", "k", "1h")).Code.ShouldBe(ExitCode.Done);
        var change = (await scene.Histories.ReadAsync("k"u8.ToArray())).Changes[^1];
        change.ExpiresAtMs.ShouldBe(scene.Read("k").ExpiresAtMs);

        var undo = await scene.RunAsync("undo", change.By.Stamp!.Value.Id);

        undo.Code.ShouldBe(ExitCode.Done, undo.Error);
        StateOf(scene).ShouldBe(("v", null));
    }

    [TestCase("expire k", "DURATION|never")]
    [TestCase("expire k 0s", "is not 'never' or a duration")]
    [TestCase("expire k 30", "is not 'never' or a duration")]
    [TestCase("put k v --keep-ttl --ttl 1s", "cannot be used together")]
    [TestCase("put k v --keep-ttl --fast", "leave out --fast")]
    [TestCase("batch - --fast", "leave out --fast", "{'op':'persist','key':'k'}")]
    [TestCase("batch -", "an expire needs", "{'op':'expire','key':'k'}")]
    [TestCase("batch -", "a persist has neither", "{'op':'persist','key':'k','ttl':'1s'}")]
    [TestCase("batch -", "has no \"value\"", "{'op':'expire','key':'k','ttl':'1s','value':'v'}")]
    [TestCase("batch -", "has \"keep_ttl\"", "{'op':'put','key':'k','value':'v','ttl':'1s','keep_ttl':true}")]
    [TestCase("batch -", "has \"keep_ttl\"", "{'op':'add','key':'k','keep_ttl':true}")]
    public async Task Bad_input_sends_nothing(string line, string message, string input = "")
    {
        await using var node = new ScriptedNode();
        var run = await CtlRun.OfAsync(
            ["--endpoints", node.Address, .. line.Split(' ')], [],
            System.Text.Encoding.UTF8.GetBytes(input.Replace('\'', '"')));
        run.Code.ShouldBe(ExitCode.Usage);
        run.Error.ShouldContain(message);
        node.Received.ShouldBeEmpty();
    }

    private static (string?, ulong?) StateOf(UndoScene scene) => (scene.ValueOf("k"), scene.Read("k").ExpiresAtMs);
}
