using KvStore.Protocol.Client;
using KvStore.Protocol.Wire;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

/// <summary>`copy` on a simulated cluster.</summary>
[Parallelizable]
internal sealed class CopyCommandTests
{
    private SimGateway _kvctl = null!;
    private KvClient _client = null!;

    [SetUp]
    public async Task Start()
    {
        _kvctl = new SimGateway();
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
        await RunAsync(0, copy.Out.Split("To undo: kvctl ")[1].Trim().Replace("'", ""));
        (await StoredAsync()).ShouldBe("b=old c=other");
    }

    [Test]
    public async Task A_record_with_a_lease_is_neither_copied_nor_replaced()
    {
        await using var source = await _client.LockAsync("shop/lock");
        await using var target = await _client.LockAsync("{shop}/a");
        var held = await StoredAsync();
        (await RunAsync(10, "copy shop/ {shop}/ --overwrite")).Error.ShouldContain("for their lease: 1");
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
    [TestCase("shop {shop}/", "ends within a name")]
    [TestCase("shop/ {shop}", "ends within a name")]
    [TestCase("shop/* {shop}/", "no wildcards")]
    [TestCase("shop/ ", "TO is empty")]
    [TestCase("none/ {shop}/", "no key begins with")]
    public async Task A_mistaken_prefix_is_refused(string prefixes, string reason) =>
        (await RunAsync(2, $"copy {prefixes}")).Error.ShouldContain(reason);

    [Test]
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

    private async Task<string> StoredAsync()
    {
        var records = await _client.ScanRecordsAsync("{shop}/").ToListAsync();
        return string.Join(' ', records.Select(record => $"{record.KeyText["{shop}/".Length..]}={record.ValueText}"));
    }
}
