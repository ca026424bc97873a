using KvStore.Protocol.Client;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Tools;

/// <summary>The undo of values of the largest size, on nodes with a small heap.</summary>
internal sealed class LargeUndoProcessTests
{
    private const long HistoryBytes = 256 << 20;

    [Test]
    public async Task The_largest_value_returns_after_a_failover_and_the_history_keeps_its_limit()
    {
        var smallHeap = new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = "0x20000000" };
        using var cluster = new KvdCluster(ClusterOptions.Failover with { HasRealSizes = true, Variables = smallHeap });
        await using var client = await KvClient.ConnectAsync(cluster.Endpoints);
        var value = new byte[Limits.ValueBytes];
        const int Keys = 20;
        for (var i = 0; i < Keys; i++)
        {
            new Random(i).NextBytes(value);
            await client.PutAsync($"{{large}}/{i}", value, new WriteOptions { Timeout = TimeSpan.FromMinutes(1) });
            cluster.Done("put", $"{{large}}/{i}", "oops", "--timeout", "60s");
        }

        Eventually.Holds(
            () => long.Parse(cluster.Done("history", "list", "--json").Json.GetProperty("bytes").GetString()!),
            bytes => bytes is > HistoryBytes / 2 and <= HistoryBytes);

        var key = $"{{large}}/{Keys - 1}";
        var id = cluster.Done("undo", "--prefix", key, "--json").Json.GetProperty("change_id").GetString()!;
        var primary = cluster[cluster.Done("explain", key, "--json").Json.GetProperty("primary").GetString()!];
        primary.Kill();
        cluster.WaitForPrimaries();

        var undo = Kvctl.Run(cluster.Endpoints, "undo", id, "--prefix", key, "--timeout", "60s");
        undo.ExitCode.ShouldBe(0, undo.Error);
        (await client.GetAsync(key, ReadOptions.Quorum with { Timeout = TimeSpan.FromMinutes(1) }))
            .Value.Span.SequenceEqual(value).ShouldBeTrue();
    }
}
