using KvStore.Protocol.Client;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.WebPage;

/// <summary>The keys tab while nodes fail.</summary>
internal sealed class PageOutageTests
{
    [Test]
    public async Task Each_view_says_when_its_node_is_frozen_or_stopped_and_recovers()
    {
        using var browser = new Chromium();
        using var cluster = new KvdCluster(ClusterOptions.Api with { HasFailover = true }).With("cat", "v");
        var node = cluster.Nodes[0];
        await using var tab = await browser.OpenAsync(node, "key", "cat");
        await tab.ShowsAsync("#live, #value", "live", "v");

        node.Signal(BackgroundProcess.SigStop);
        try
        {
            await Eventually.HoldsAsync(
                async () => await tab.TextsAsync("#entries.stale, #present.stale") is [_, _], Eventually.Promptly);
            await tab.ShowsAsync("#live", "offline");
            await tab.MentionsAsync("#record-problem", "The node does not answer. What you see is from ");
        }
        finally
        {
            node.Signal(BackgroundProcess.SigCont);
        }

        await tab.ShowsAsync("#live, .problem, .stale", "live");
        await tab.FillAsync("#search", "at");
        await tab.MentionsAsync("#live", "as of ");
        node.Stop();
        await tab.MentionsAsync("#listing-problem", "What you see is from ");
        await tab.FillAsync("#search", "ca");
        await tab.ShowsAsync($"{KeysTab.Names}, #listing-problem", "The node does not answer.");
        node.Start();
        await tab.ShowsAsync($"{KeysTab.Names}, .problem", "cat");
        await tab.MentionsAsync("#recorded .tag", "current");
    }

    [Test]
    public async Task The_largest_value_is_overwritten_and_returns_also_after_a_failover()
    {
        using var browser = new Chromium();
        using var cluster = new KvdCluster(ClusterOptions.Api with { HasFailover = true, HasRealSizes = true });
        await using var client = await KvClient.ConnectAsync(cluster.Endpoints);
        var (value, minute) = (new byte[Limits.ValueBytes], TimeSpan.FromMinutes(1));
        new Random(1).NextBytes(value);
        await client.PutAsync("large", value, WriteOptions.Strong with { Timeout = minute });
        var primary = cluster[cluster.Done("explain", "large", "--json").Json.GetProperty("primary").GetString()!];
        await using var tab = await browser.OpenAsync(cluster.Nodes.First(node => node != primary), "key", "large");

        await tab.ClickAsync("#edit");
        await tab.UseFileAsync("a", Limits.ValueBytes);
        await tab.ClickAsync("#save");
        await tab.MentionsAsync("#value", "aaaa");
        await tab.ClickAsync("#delete");
        await tab.ShowsAsync("dialog .problem");
        await tab.ClickAsync("#confirm-deletion");
        await tab.MentionsAsync("#recorded details:first-child .what", "Deleted");

        primary.Kill();
        cluster.WaitForPrimaries();

        // The history lists two values of the largest size, and the page loads neither until it is asked to.
        await tab.EvaluateAsync<object>("performance.clearResourceTimings()");
        await tab.ClickAsync("#recorded details:last-child .what");
        await tab.MentionsAsync("#recorded details:last-child p", "16 MiB");
        const string Sizes = "performance.getEntriesByType('resource').map(entry => entry.decodedBodySize)";
        await tab.WaitForAsync($"{Sizes}.length > 3");
        (await tab.EvaluateAsync<int[]>(Sizes)).Sum().ShouldBeLessThan(1 << 20);

        await tab.ClickAsync("#recorded .undo");
        await tab.ClickAsync("#confirm-rollback");
        await tab.ShowsAsync("#folder-status, #folder-problem", "Restored: 1 key.");
        await tab.ClickAsync("#close-changes");
        await tab.MentionsAsync("#value", "aaaa");
        await tab.WaitForAsync("recorded.children.length === 4");

        await tab.ClickAsync("#recorded details:last-child .restore");
        await tab.MentionsAsync("#restoration-diff", "Before: a value of 16 MiB. After: a value of 16 MiB.");
        await tab.ShowsAsync("dialog .problem");
        await tab.ClickAsync("#confirm-restoration");
        await tab.ShowsAsync("dialog");
        (await client.GetAsync("large", ReadOptions.Quorum with { Timeout = minute }))
            .Value.Span.SequenceEqual(value).ShouldBeTrue();
    }
}
