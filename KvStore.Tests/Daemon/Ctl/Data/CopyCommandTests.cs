using KvStore.Protocol.Client;
using KvStore.Protocol.Wire;
using KvStore.Tests.Processes;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

/// <summary>`copy` on a simulated cluster.</summary>
[Parallelizable]
internal sealed class CopyCommandTests
{
    private SimCluster _cluster = null!;
    private SimGateway _kvctl = null!;
    private KvClient _client = null!;

    [SetUp]
    public async Task Start()
    {
        _cluster = new SimCluster(seed: 1, 3, 16, SimCluster.SmallOptions).Led();
        _kvctl = new SimGateway(_cluster);
        var options = new KvClientOptions { Endpoints = [_kvctl.Address], Timeout = TimeSpan.FromSeconds(60) };
        _client = await KvClient.ConnectAsync(options);
        await RunAsync(0, "put shop/a 1");
        await RunAsync(0, "put shop/b 2 --ttl 1h");
    }

    [TearDown]
    public async Task Stop()
    {
        await _client.DisposeAsync();
        await _kvctl.DisposeAsync();
        _cluster.Dispose();
    }

    [Test]
    public async Task It_copies_atomically_with_expiry_times_and_may_be_repeated()
    {
        (await RunAsync(0, "copy shop/ {shop}/ --plan")).Out.ShouldContain("would be added: 2");
        (await StoredAsync()).ShouldBe("");
        _kvctl.Advance(1_000);
        await RunAsync(0, "copy shop/ {shop}/");
        (await StoredAsync()).ShouldBe("a=1 b=2");
        var source = await _client.ScanRecordsAsync("shop/").ToListAsync();
        var copies = await _client.ScanRecordsAsync("{shop}/").ToListAsync();
        copies.Select(record => record.ExpiresAtMs).ShouldBe([null, source[1].ExpiresAtMs.ShouldNotBeNull()]);
        copies[0].Revision.ShouldBe(copies[1].Revision);
        (await RunAsync(0, "copy shop/ {shop}/ --json")).Out.ShouldContain("\"changed\":false");
    }

    [Test]
    public async Task Replacing_needs_overwrite_and_has_an_undo()
    {
        await RunAsync(0, "history enable --manual");
        await RunAsync(0, "put {shop}/b old");
        await RunAsync(0, "put {shop}/c other");
        (await RunAsync(4, "copy shop/ {shop}/")).Error.ShouldContain("would replace '{shop}/b'");
        (await StoredAsync()).ShouldBe("b=old c=other");
        var copy = await RunAsync(0, "copy shop/ {shop}/ --overwrite");
        (await StoredAsync()).ShouldBe("a=1 b=2 c=other");
        await UndoAsync(copy);
        (await StoredAsync()).ShouldBe("b=old c=other");
    }

    [Test]
    public async Task Only_the_named_keys_are_planned_copied_and_undone()
    {
        await RunAsync(0, "history enable --manual");
        foreach (var put in (string[])["shop/ab 3", "shop/pw staging", "{shop}/pw real", "{shop}/a old"])
            await RunAsync(0, $"put {put}");
        const string Copy = "copy --only a shop/ {shop}/ --only b --only a";
        (await RunAsync(4, Copy)).Error.ShouldContain("would replace '{shop}/a', so");
        var plan = await RunAsync(0, $"{Copy} --overwrite --plan --json");
        plan.Out.ShouldContain(""","added":"1","replaced":"1","deleted":"0","kept":"0",""");
        (await StoredAsync()).ShouldBe("a=old pw=real");

        var copy = await RunAsync(0, $"{Copy} --overwrite");
        (await StoredAsync()).ShouldBe("a=1 b=2 pw=real");
        var expiry = (await _client.GetAsync("shop/b")).ExpiresAtMs.ShouldNotBeNull();
        (await _client.GetAsync("{shop}/b")).ExpiresAtMs.ShouldBe(expiry);
        await RunAsync(0, "put {shop}/pw newer");
        await UndoAsync(copy);
        (await StoredAsync()).ShouldBe("a=old pw=newer");
    }

    [TestCase("--only a --only c", 2, "'shop/c' does not exist")]
    [TestCase("--only a --only c --if-absent --plan", 2, "'shop/c' does not exist")]
    [TestCase("--only shop/a", 2, "without 'shop/'")]
    [TestCase("--only a,b", 2, "exact name of one key")]
    [TestCase("--only *", 2, "exact name of one key")]
    [TestCase("--only a --only lock", 4, "'shop/lock' has a lease")]
    [TestCase("--only  --overwrite", 2, "empty")]
    [TestCase("--only --overwrite", 2, "--only")]
    [TestCase("--only= --overwrite", 2, "--only")]
    [TestCase("--only a --only --plan", 2, "--only")]
    [TestCase("--only a b", 2, "'b'")]
    [TestCase("--if-absent --overwrite", 2, "--if-absent")]
    public async Task A_mistaken_choice_of_keys_copies_nothing(string options, int code, string reason)
    {
        await using var held = await _client.LockAsync("shop/lock");
        (await RunAsync(code, $"copy shop/ {{shop}}/ {options}")).Error.ShouldContain(reason);
        (await StoredAsync()).ShouldBe("");
    }

    [TestCase("", "a=1 b=old c=3")]
    [TestCase(" --only b --only c", "b=old c=3")]
    public async Task If_absent_adds_only_missing_keys_and_its_undo_removes_only_those(string options, string expected)
    {
        await RunAsync(0, "history enable --manual");
        await RunAsync(0, "put shop/c 3");
        await RunAsync(0, "put {shop}/b old");
        var copy = await RunAsync(0, $"copy shop/ {{shop}}/ --if-absent{options}");
        copy.Out.ShouldContain("replaced: 0, deleted: 0, kept: 1");
        (await StoredAsync()).ShouldBe(expected);
        await UndoAsync(copy);
        (await StoredAsync()).ShouldBe("b=old");
    }

    [Test]
    public async Task If_absent_keeps_a_key_that_is_created_after_the_comparison()
    {
        _kvctl.Meanwhile = () => _cluster.Await(_cluster.Put(1, "{shop}/b", "theirs"));
        (await RunAsync(4, "copy shop/ {shop}/ --if-absent")).Error.ShouldContain("'{shop}/b' has changed");
        (await StoredAsync()).ShouldBe("b=theirs");
        await RunAsync(0, "copy shop/ {shop}/ --if-absent");
        (await StoredAsync()).ShouldBe("a=1 b=theirs");
    }

    [Test]
    public async Task A_record_with_a_lease_is_neither_copied_nor_replaced()
    {
        await using var source = await _client.LockAsync("shop/lock");
        await using var target = await _client.LockAsync("{shop}/a");
        var held = await StoredAsync();
        (await RunAsync(10, "copy shop/ {shop}/ --overwrite")).Error.ShouldContain("for their lease: 1");
        await RunAsync(0, "copy shop/ {shop}/ --if-absent");
        (await StoredAsync()).ShouldBe($"{held} b=2");
    }

    [Test]
    public async Task A_terminal_shows_no_value_of_a_secret_source()
    {
        await RunAsync(0, "put secrets/db hunter2");
        var plan = await _kvctl.RunAsync(isTerminal: true, "copy", "secrets/", "{shop}/", "--plan");
        plan.Out.ShouldContain("{shop}/db");
        plan.Out.ShouldNotContain("hunter2");
    }

    [Test]
    public async Task Nested_prefixes_are_refused_only_if_a_new_key_is_a_source_key()
    {
        await RunAsync(0, "copy shop/ {shop}/qa/");
        await RunAsync(0, "copy {shop}/qa/ {shop}/");
        await RunAsync(0, "copy {shop}/qa/ {shop}/qa/qa/");
        await RunAsync(0, "put {shop}/qa/a 3");
        foreach (var prefixes in (string[])["{shop}/qa/ {shop}/", "{shop}/ {shop}/qa/"])
            (await RunAsync(2, $"copy {prefixes} --overwrite")).Error.ShouldContain("would replace '{shop}/qa/");
        (await StoredAsync()).ShouldBe("a=1 b=2 qa/a=3 qa/b=2 qa/qa/a=1 qa/qa/b=2");
    }

    [TestCase("shop/ shop/", "overlap")]
    [TestCase("shop/ shop/ --only a", "overlap")]
    [TestCase("shop {shop}/", "ends within a name")]
    [TestCase("shop/ {shop}", "ends within a name")]
    [TestCase("shop/* {shop}/", "no wildcards")]
    [TestCase("shop/ ", "TO is empty")]
    [TestCase("none/ {shop}/", "no key begins with")]
    public async Task A_mistaken_prefix_is_refused(string prefixes, string reason) =>
        (await RunAsync(2, $"copy {prefixes}")).Error.ShouldContain(reason);

    [Test]
    [Slow]
    public async Task A_key_that_would_be_too_long_stops_it_before_the_first_write()
    {
        await _client.PutAsync("shop/".PadRight(Limits.KeyBytes, 'z'), "v");
        (await RunAsync(5, "copy shop/ {shop}/")).Error.ShouldContain("shorter prefix");
        (await StoredAsync()).ShouldBe("");
    }

    /// <summary>The simulation would take minutes for so many bytes.</summary>
    [Test]
    [Slow]
    public void A_source_above_64_MiB_is_refused()
    {
        using var cluster = new KvdCluster(ClusterOptions.Default);
        var value = new byte[Limits.ValueBytes];
        for (var i = 0; i < 4; i++)
            Kvctl.RunWithInput(cluster.Endpoints, value, "--timeout", "60s", "put", $"shop/{i}", "-").ExitCode.ShouldBe(0);
        var refused = cluster.Operate("copy", "shop/", "{shop}/");
        refused.Error.ShouldContain("more than 64 MiB");
        (refused.ExitCode, cluster.OutputOf("scan", "{shop}/", "--keys-only")).ShouldBe((5, ""));
    }

    private async Task<CtlRun> RunAsync(int code, string command)
    {
        var run = await _kvctl.RunAsync(command.Split(' '));
        run.Code.ShouldBe(code, run.Error);
        return run;
    }

    private Task<CtlRun> UndoAsync(CtlRun copy) =>
        RunAsync(0, copy.Out.Split("To undo: kvctl ")[1].Trim().Replace("'", ""));

    private async Task<string> StoredAsync()
    {
        var records = await _client.ScanRecordsAsync("{shop}/").ToListAsync();
        return string.Join(' ', records.Select(record => $"{record.KeyText["{shop}/".Length..]}={record.ValueText}"));
    }
}
