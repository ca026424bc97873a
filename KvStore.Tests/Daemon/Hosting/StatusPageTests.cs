using System.Net;
using System.Text;
using System.Text.RegularExpressions;
using KvStore.Daemon.Hosting;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl.Documents;
using KvStore.Tests.Processes;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Hosting;

/// <summary>The status page in a browser. Behind it is a node that says what the test wants.</summary>
public sealed partial class StatusPageTests
{
    private static readonly Dictionary<string, ClusterHealth> s_clusters = new()
    {
        ["healthy"] = HealthSamples.Healthy,
        ["degraded"] = HealthSamples.Degraded,
        ["critical"] = HealthSamples.Critical,
        ["moving"] = HealthSamples.Moving,
    };

    private static IEnumerable<string> Clusters => s_clusters.Keys;

    [TestCaseSource(nameof(Clusters))]
    [Slow]
    public async Task It_says_what_kvctl_says(string name)
    {
        var cluster = s_clusters[name];
        var page = await ReadAsync(() => Answer(cluster));
        Chromium.TextOf(page, "h1").ShouldBe($"{cluster.Word}: {cluster.Sentence}.");
        Regex.Count(page, "<tr role=\"row\"").ShouldBe(cluster.Members.Count + 1);
        var text = StatusDocument.Text(cluster, color: false).Replace('\n', ' ');
        foreach (var remark in ListItem().Matches(page).Select(item => Chromium.Plain(item.Groups[1].Value))) text.ShouldContain(remark);
        ListItem().Count(page).ShouldBe(StatusDocument.Remarks(cluster).Count() + StatusDocument.OpenOperations(cluster).Count());
        LostSection().IsMatch(page).ShouldBeFalse();
    }

    /// <summary>The window of the browser cannot be so narrow, but a frame can.</summary>
    [Test]
    [Slow]
    public async Task It_does_not_scroll_sideways_on_a_phone()
    {
        const string frames = """
            <iframe src="/" width="320"></iframe><iframe src="/" width="420"></iframe><h1></h1>
            <script>
            setTimeout(() => document.querySelector('h1').append([...document.querySelectorAll('iframe')].map(({ contentDocument: page }) =>
              `${page.querySelectorAll('tbody tr').length} rows, ${page.documentElement.scrollWidth - page.documentElement.clientWidth} px too wide`)
              .join('; ')), 5000);
            </script>
            """;
        foreach (var cluster in (ClusterHealth[])[HealthSamples.Critical, HealthSamples.StandingStill, HealthSamples.CatchingUp])
            Chromium.TextOf(await ReadAsync(() => Answer(cluster), frames), "h1")
                .ShouldBe("3 rows, 0 px too wide; 3 rows, 0 px too wide", cluster.Sentence);
    }

    [TestCase("healthy", "healthy all the time")]
    [TestCase("critical", "healthy until a moment ago")]
    [Slow]
    public async Task The_past_does_not_contradict_the_present(string name, string said)
    {
        var overview = new OverviewDocument("n1", "", s_clusters[name], [Glance.At(HealthSamples.Healthy)], Samples.WallMs);
        var page = await ReadAsync(() => HttpResponse.Json(overview.Json().Finish()));
        page.ShouldContain($"In the last 10 s: {said}<");
    }

    [Test]
    [Slow]
    public async Task Names_are_text_and_never_html()
    {
        const string name = "<img src=x onerror=\"document.title='taken'\">";
        var topology = Samples.Topology(Liveness.Down);
        topology = topology with { Members = [.. topology.Members.Select(member => member with { Name = name, Zone = name, Address = name })] };
        var cluster = new ClusterHealth(topology, [Samples.Answering(topology, 1), Samples.Answering(topology, 2), Samples.Silent(topology, 3)]);
        var page = await ReadAsync(() => Answer(cluster, name));
        page.ShouldNotContain("<img");
        Chromium.TextOf(page, "h1").ShouldContain(name);
        Chromium.TextOf(page, "title").ShouldBe($"{cluster.Word}: kvd on {name}");
    }

    [Test]
    [Slow]
    public async Task It_says_when_it_has_lost_the_node()
    {
        var asked = 0;
        var page = await ReadAsync(() => asked++ == 0 ? Answer(HealthSamples.Healthy) : throw new InvalidOperationException("gone"));
        asked.ShouldBeGreaterThan(1, "it keeps polling");
        LostSection().Match(page).Groups[1].Value.ShouldStartWith("No answer from n1 since ");
        Chromium.TextOf(page, "title").ShouldBe("no answer: kvd");
        Chromium.TextOf(page, "h1").ShouldStartWith("healthy: ", customMessage: "what was known stays");
    }

    [Test]
    [Slow]
    public async Task A_node_without_a_cluster_says_so()
    {
        var overview = new OverviewDocument("n1", "this node is not a member of a cluster yet", null, [null, null], 0);
        var page = await ReadAsync(() => HttpResponse.Json(overview.Json().Finish()));
        Chromium.TextOf(page, "h1").ShouldBe("unknown: this node is not a member of a cluster yet.");
        LostSection().IsMatch(page).ShouldBeFalse();
    }

    [Test]
    public void Nothing_in_it_comes_from_elsewhere()
    {
        var html = Encoding.UTF8.GetString(StatusPage.Files["/"]().Body.Span);
        html.ShouldContain("default-src 'none'");
        Regex.Matches(html, @"\w+://[^\s'""]*").Select(address => address.Value).Distinct().ShouldBe(["http://www.w3.org/2000/svg"]);
        html.ShouldNotContain("innerHTML");
    }

    private static HttpResponse Answer(ClusterHealth cluster, string node = "n1") =>
        HttpResponse.Json(new OverviewDocument(node, "", cluster, [null, Glance.At(cluster), Glance.At(cluster)], Samples.WallMs).Json().Finish());

    /// <param name="outer">Another page, which is read instead.</param>
    private static async Task<string> ReadAsync(Func<HttpResponse> answer, string? outer = null)
    {
        var routes = new Dictionary<string, Func<HttpResponse>>(StatusPage.Files) { [StatusPage.DataPath] = answer };
        if (outer is not null) routes["/outer"] = () => StatusPage.Files["/"]() with { Body = Encoding.UTF8.GetBytes(outer) };
        await using var endpoint = HttpEndpoint.Start(new IPEndPoint(IPAddress.Loopback, 0), routes, NullLogger.Instance);
        return Chromium.Read($"http://{endpoint.Address}/{(outer is null ? "" : "outer")}");
    }

    [GeneratedRegex("<li>(.*?)(: [0-9.]+%)?(<progress.*?)?</li>")]
    private static partial Regex ListItem();

    [GeneratedRegex("<section id=\"lost\" role=\"alert\">([^<]*)")]
    private static partial Regex LostSection();
}
