using System.Text.Json;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

/// <summary>`put`, `get`, `delete` and `scan` on a simulated cluster.</summary>
[Parallelizable]
internal sealed class RecordCommandTests
{
    [Test]
    [Slow]
    public async Task A_record_shows_its_expiry_until_it_has_expired()
    {
        await using var kvctl = new SimGateway();
        (await kvctl.RunAsync("put", "k", "v", "--ttl", "400ms")).Code.ShouldBe(0);
        (await kvctl.RunAsync("get", "k", "--quorum", "--json")).Document.GetProperty("expires_at").GetString().ShouldNotBeNull();
        kvctl.Advance(milliseconds: 500);
        (await kvctl.RunAsync("get", "k", "--quorum")).Code.ShouldBe(3);
    }

    [Test]
    public async Task Conditions_are_decided_by_the_record()
    {
        await using var kvctl = new SimGateway();
        (await kvctl.RunAsync("put", "cas", "1", "--if-absent", "--strong")).Code.ShouldBe(0);
        var again = await kvctl.RunAsync("put", "cas", "2", "--if-absent", "--strong", "--json");
        again.Code.ShouldBe(4, again.Error);
        again.Document.GetProperty("error").GetString().ShouldBe("condition_failed");
        again.Document.GetProperty("outcome").GetString().ShouldBe("not_applied");

        var version = (await kvctl.RunAsync("get", "cas", "--quorum", "--json")).Document.GetProperty("version").GetString()!;
        (await kvctl.RunAsync("put", "cas", "3", "--if-version", version, "--strong")).Code.ShouldBe(0);
        (await kvctl.RunAsync("put", "cas", "4", "--if-version", version, "--strong")).Code.ShouldBe(4);
        (await kvctl.RunAsync("get", "cas", "--quorum")).Out.ShouldBe("3\n");
    }

    [Test]
    public async Task Deleting_says_whether_there_was_anything()
    {
        await using var kvctl = new SimGateway();
        (await kvctl.RunAsync("put", "d", "v", "--strong")).Code.ShouldBe(0);
        (await kvctl.RunAsync("delete", "d", "--strong", "--json")).Document.GetProperty("existed").GetBoolean().ShouldBeTrue();
        (await kvctl.RunAsync("delete", "d", "--strong", "--json")).Document.GetProperty("existed").GetBoolean().ShouldBeFalse();
        (await kvctl.RunAsync("get", "d", "--quorum")).Code.ShouldBe(3);
    }

    [Test]
    public async Task A_scan_is_ordered_across_partitions_and_pages()
    {
        await using var kvctl = new SimGateway();
        for (var i = 0; i < 25; i++) (await kvctl.RunAsync("put", $"scan/{i:d2}", $"{i}", "--strong")).Code.ShouldBe(0);
        var all = await kvctl.RunAsync("scan", "scan/", "--quorum", "--json");
        all.Code.ShouldBe(0, all.Error);
        var lines = all.Out.Split('\n', StringSplitOptions.RemoveEmptyEntries);
        var keys = lines.Where(l => l.Contains("\"key\""))
            .Select(l => JsonElement.Parse(l).GetProperty("key").GetProperty("utf8").GetString()).ToList();
        keys.ShouldBe(Enumerable.Range(0, 25).Select(i => $"scan/{i:d2}"));
        (await kvctl.RunAsync("scan", "scan/", "--quorum", "--limit", "3")).Out.ShouldContain("scan/02");
    }
}
