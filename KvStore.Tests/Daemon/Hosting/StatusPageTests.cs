using System.Net;
using System.Text;
using System.Text.RegularExpressions;
using KvStore.Core.Health;
using KvStore.Daemon.Hosting;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl.Documents;
using KvStore.Tests.Health;
using KvStore.Tests.Processes;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Hosting;

/// <summary>The status tab in a browser. Behind it is a node that says what the test wants.</summary>
internal sealed class StatusPageTests
{
    private static readonly Dictionary<string, ClusterHealth> s_clusters = new()
    {
        ["healthy"] = HealthSamples.Healthy,
        ["degraded"] = HealthSamples.Degraded,
        ["critical"] = HealthSamples.Critical,
        ["moving"] = HealthSamples.Moving,
        ["quarantined"] = HealthSamples.StandingStill,
        ["lagging"] = HealthSamples.CatchingUp,
        ["thirty"] = Reported.HealthOf(Reported.Cluster(string.Concat(Enumerable.Repeat("abc", 10)), "n4")),
    };

    private static readonly Lazy<Chromium> s_browser = new(() => new Chromium());

    private static IEnumerable<string> Clusters => s_clusters.Keys;

    [OneTimeTearDown]
    public static void CloseBrowser()
    {
        if (s_browser.IsValueCreated) s_browser.Value.Dispose();
    }

    [TestCaseSource(nameof(Clusters))]
    [Slow]
    public Task It_says_what_kvctl_says_and_fits_a_phone(string name) => VisitAsync(() => Overview(s_clusters[name]), async tab =>
    {
        var cluster = s_clusters[name];
        await tab.ShowsAsync("h1", $"{cluster.Word}: {cluster.Sentence}.");
        await tab.ShowsAsync("#survives", Unquoted(cluster.Survival.Sentence));
        (await tab.TextsAsync(".node")).Length.ShouldBe(cluster.Members.Count);
        (await tab.TextsAsync("tbody b")).ShouldBe(cluster.Members.Select(member => member.Member.Name), ignoreOrder: true);

        // A command has an element of its own in place of quotation marks.
        (await tab.TextsAsync("#remarks li")).Select(Unquoted).ShouldBe(StatusDocument.Remarks(cluster).Select(Unquoted), ignoreOrder: true);
        (await tab.TextsAsync("#changes li")).Length.ShouldBe(StatusDocument.OpenOperations(cluster).Count());
        await tab.ShowsAsync("#lost");
        await tab.FitsPhonesAsync();

        static string Unquoted(string text) => text.Replace("'", "", StringComparison.Ordinal);
    });

    [Test]
    [Slow]
    public Task Selected_nodes_and_zones_show_what_their_loss_would_stop()
    {
        var cluster = Reported.HealthOf(Reported.Cluster("abcabcabc"));
        var stopped = StopSafety.Of(cluster, [1, 2]).WithoutMajority;
        return VisitAsync(() => Overview(Volatile.Read(ref cluster)), async tab =>
        {
            await tab.ShowsAsync(".zone:first-child b", "Zone a", "n1", "n4", "n7");
            await tab.MentionsAsync(".node", $" primaries, {stopped} replicas");
            await tab.ClickAsync(".node", "n1");
            await tab.ShowsAsync("#verdict", "Without n1, every partition would take strong writes.");
            await tab.ShowsAsync(".node:has(.needed) b", "n2", "n3");
            await tab.ClickAsync(".node", "n2");
            await tab.MentionsAsync("#verdict", $"Without n1 and n2, {stopped} of 128 partitions would refuse");
            await tab.ClickAsync(".node", "n3");
            await tab.MentionsAsync("#verdict", $"{stopped} would have no replica left.");

            await tab.PressAsync("Escape");
            await tab.MentionsAsync("#verdict", "Select nodes");
            await tab.ClickAsync(".zone-title", "Zone b");
            await tab.ShowsAsync("#verdict", "Without zone b, every partition would take strong writes.");

            // The selection and the focus outlast a refresh.
            Volatile.Write(ref cluster, Reported.HealthOf(Reported.Cluster("abcabcabc", "n1")));
            await tab.MentionsAsync("#verdict", $"Without zone b, {stopped} of 128 partitions would refuse");
            await tab.PressAsync("Tab");
            await tab.PressAsync("Enter");
            await tab.ShowsAsync("#verdict", "Without n5 and n8, every partition would take strong writes.");
        });
    }

    [Test]
    [Slow]
    public Task No_loss_is_called_safe_while_voters_are_not_reported() =>
        VisitAsync(() => Overview(HealthSamples.Electing), async tab =>
        {
            await tab.ClickAsync(".node", "n1");
            await tab.MentionsAsync("#verdict", "is not known");
        });

    [Test]
    [Slow]
    public Task A_dead_node_comes_first_and_has_its_own_colour()
    {
        var topology = Samples.Topology(Liveness.Down) with { IsPaused = true };
        var first = Samples.Answering(topology, 1);
        first = first with { Status = first.Status! with { AddressObstacle = "n2 cannot reach it" } };
        var cluster = new ClusterHealth(topology, [first, Samples.Answering(topology, 2), Samples.Silent(topology, 3)]);
        return VisitAsync(() => Overview(cluster), async tab =>
        {
            await tab.ShowsAsync("tbody b", "n3", "n1", "n2");
            (await tab.TextsAsync("#remarks li")).Select(remark => remark.Split(' ')[0]).ShouldBe(["n3", "n1", "Replica", "n1,"]);
            (await tab.EvaluateAsync<string[]>(
                    "[...document.querySelectorAll('td .badge')].map(it => getComputedStyle(it).backgroundColor)"))
                .ShouldBeUnique();
        });
    }

    [Test]
    [Slow]
    public Task It_shows_latencies_events_and_the_last_snapshot()
    {
        var overview = Overview(HealthSamples.Neglected) with
        {
            Latencies = [default, default, new(90, 400, 1_200, 5_000)],
            Events = [new(Samples.WallMs, ClusterEventKind.Election, "n1 became the primary of 5 partitions")],
        };
        return VisitAsync(() => overview, async tab =>
        {
            await tab.ShowsAsync("figure:nth-child(2) figcaption span", "read p99 400 µs", "read median 90 µs", "write p99 5 ms", "write median 1.2 ms");
            await tab.ShowsAsync("figure:nth-child(2) .y-axis span", "6 ms", "3 ms", "0");
            await tab.ShowsAsync("#events span", "election", "n1 became the primary of 5 partitions");
            await tab.ShowsAsync("#snapshot", "Newest restore point: 15 min ago, on n3");
        });
    }

    [TestCase("healthy", "healthy all the time")]
    [TestCase("critical", "healthy until a moment ago")]
    [Slow]
    public Task The_past_does_not_contradict_the_present(string name, string said) => VisitAsync(
        () => Overview(s_clusters[name]) with { History = [Glance.At(HealthSamples.Healthy)] }, tab => tab.ShowsAsync("#past", $"In the last 10 s: {said}"));

    [Test]
    [Slow]
    public Task Names_are_text_and_never_html()
    {
        const string name = "<img src=x onerror=\"document.title='taken'\">";
        var topology = Samples.Topology(Liveness.Down);
        topology = topology with { Members = [.. topology.Members.Select(member => member with { Name = name, Zone = name, Address = name })] };
        var cluster = new ClusterHealth(topology, [Samples.Answering(topology, 1), Samples.Answering(topology, 2), Samples.Silent(topology, 3)]);
        return VisitAsync(() => Overview(cluster) with { Node = name, Events = [new(0, ClusterEventKind.Node, name)] }, async tab =>
        {
            await tab.MentionsAsync("h1", name);
            await tab.ClickAsync(".zone-title", name);
            await tab.MentionsAsync("#verdict", name);
            (await tab.EvaluateAsync<int>("document.images.length")).ShouldBe(0);
            (await tab.EvaluateAsync<string>("document.title")).ShouldBe($"{cluster.Word}: kvd on {name}");
        });
    }

    [Test]
    [Slow]
    public Task It_says_when_it_has_lost_the_node()
    {
        var isGone = false;
        return VisitAsync(() => Volatile.Read(ref isGone) ? throw new InvalidOperationException("gone") : Overview(HealthSamples.Healthy), async tab =>
        {
            await tab.MentionsAsync("h1", "healthy: ");
            Volatile.Write(ref isGone, true);
            await tab.MentionsAsync("#lost", "No answer from n1 since ");
            (await tab.EvaluateAsync<string>("document.title")).ShouldBe("no answer: kvd");
            await tab.MentionsAsync(".stale h1", "healthy: ");
            Volatile.Write(ref isGone, false);
            await tab.ShowsAsync("#lost");
        });
    }

    [Test]
    [Slow]
    public Task A_node_without_a_cluster_says_so() => VisitAsync(
        () => new OverviewDocument("n1", "this node is not a member of a cluster yet", null, [null, null], 0),
        tab => tab.ShowsAsync("h1, #lost, figure", "unknown: this node is not a member of a cluster yet."));

    [Test]
    [Slow]
    public Task Without_the_api_the_keys_tab_says_how_to_turn_it_on() => VisitAsync(() => Overview(HealthSamples.Healthy), async tab =>
    {
        await tab.ClickAsync("#keys-tab");
        await tab.MentionsAsync("#no-api", "[api]\nlisten = ");
    });

    [Test]
    public void Every_file_that_the_page_names_is_its_own()
    {
        var all = string.Concat(StatusPage.Files.Values.Select(file => Encoding.UTF8.GetString(file().Body.Span)));
        Regex.Matches(all, @"https?://\w[^\s'""]*").Select(address => address.Value).Distinct().ShouldBe(["http://www.w3.org/2000/svg"]);
        Regex.Matches(all, @"(?:""page|from '\.)/([\w.]+)").Select(name => $"/page/{name.Groups[1].Value}").Distinct().Append("/")
            .ShouldBe(StatusPage.Files.Keys, ignoreOrder: true);
        all.ShouldNotContain("innerHTML");
    }

    private static OverviewDocument Overview(ClusterHealth cluster) => new("n1", "", cluster, [null, Glance.At(cluster), Glance.At(cluster)], Samples.WallMs);

    private static async Task VisitAsync(Func<OverviewDocument> overview, Func<BrowserTab, Task> check)
    {
        var routes = new Dictionary<string, Func<HttpResponse>>(StatusPage.Files)
        {
            [StatusPage.DataPath] = () => HttpResponse.Json(overview().Json().Finish()),
        };
        await using var endpoint = HttpEndpoint.Start(new IPEndPoint(IPAddress.Loopback, 0), routes, NullLogger.Instance);
        await using var tab = await s_browser.Value.OpenAsync($"http://{endpoint.Address}/");
        await check(tab);
    }
}
