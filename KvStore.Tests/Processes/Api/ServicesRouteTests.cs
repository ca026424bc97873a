using System.Net;
using System.Text;
using System.Text.Json;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Api;

/// <summary>The route for services, and the table that the key browser makes of it.</summary>
[Slow]
internal sealed class ServicesRouteTests
{
    private const string States = "#services .service-state";

    private readonly List<ServiceReporter> _reporters = [];
    private KvdCluster _cluster = null!;
    private KvClient _client = null!;
    private string _writer = "";

    [OneTimeSetUp]
    public async Task Start()
    {
        _cluster = new KvdCluster(ClusterOptions.Api with { IsSecured = true });
        _writer = _cluster.OutputOf("token", "create", "writer", "--all-keys").Trim();
        _client = await KvClient.ConnectAsync(_writer);
    }

    [TearDown]
    public Task EndServices() => Task.WhenAll(_reporters.Select(reporter => reporter.EndAsync(ServiceState.Stopped)));

    [OneTimeTearDown]
    public async Task Stop()
    {
        if (_client is not null) await _client.DisposeAsync();
        _cluster?.Dispose();
    }

    [Test]
    public async Task It_compares_prefixes_of_several_pages_and_single_keys_with_the_reports()
    {
        await FillAsync("{paged}/", thousands: 2);
        await ReportAsync("all", Source("{paged}/"));
        await ReportAsync("key", Source("{paged}/1", isKey: true));
        await ReportAsync("none", Source("{paged}/absent", isKey: true));
        await ShowsAsync("{paged}/", "all current True", "key current True", "none current True");
        await _client.PutAsync("{paged}/1999", "hunter2", WriteOptions.Strong);
        await ShowsAsync("{paged}/", "all behind False", "key current True", "none current True");
        await _client.PutAsync("{paged}/1", "hunter2", WriteOptions.Strong);
        var reply = await ShowsAsync("{paged}/1", "all behind False", "key behind False");
        reply.Text.ShouldNotContain("hunter2");
    }

    [Test]
    public async Task A_large_prefix_stays_unread_and_does_not_hide_a_small_one()
    {
        await FillAsync("{size}/large/", thousands: 21);
        await ReportAsync("large", Source("{size}/large/"));
        await ReportAsync("small", Source("{size}/small/"));
        var reply = await ShowsAsync("{size}/", "large current False", "small current True");
        reply["blockers"].ShouldContain("records_unread");
    }

    [TestCase(64, true)]
    [TestCase(65, false)]
    public async Task A_request_reads_a_limited_number_of_prefixes(int count, bool isRead)
    {
        var sources = Enumerable.Range(0, count).Select(i => Source($"{{{count}}}/{i}/"));
        await ReportAsync("wide", [.. sources]);
        var reply = await ShowsAsync($"{{{count}}}/", $"wide current {isRead}");
        reply["blockers"].Contains("too many for one request", StringComparison.Ordinal).ShouldBe(!isRead);
    }

    [Test]
    public async Task It_lists_5_000_processes_and_refuses_more()
    {
        foreach (var name in (string[])["fleet1", "fleet2"])
        {
            await using var fleet =
                await KvClient.ConnectAsync(_cluster.OutputOf("token", "create", name, "--all-keys").Trim());
            foreach (var ids in Enumerable.Range(0, 2_500).Chunk(50))
                await Task.WhenAll(ids.Select(id => SendAsync(fleet, ReportOf(id))));
        }

        await ShowsAsync("fleet/", [.. Enumerable.Repeat("sh stopped False", 5_000)]);
        await SendAsync(_client, ReportOf(2_500));
        using var api = ClientOf(_writer);
        await Eventually.HoldsAsync(async () => (await api.SendAsync("GET /v1/services?prefix=fleet/")).Status == 413);

        static ServiceReport ReportOf(int id) =>
            new ServiceReport(
                new((ulong)id, $"h{id}", "", "sh", 1, 0), 1, 1, ServiceState.Stopped, false, "",
                [(Source("fleet/"), default)]).Next(ServiceMarks.None);
    }

    /// <summary>It runs first, because it asks for all services.</summary>
    [Test]
    [RunsFirst]
    public async Task A_monitor_sees_a_failed_service_everywhere_but_not_its_keys_and_a_stranger_sees_nothing()
    {
        var monitor = _cluster.OutputOf("token", "create", "nagios", "--role", "monitor").Trim();
        var stranger = _cluster.OutputOf("token", "create", "stranger", "--prefix", "other/").Trim();
        Reporter("payroll", Source("hidden/"))
            .Report(new(ServiceState.Rejected, [default], "hidden/PORT") { IsUnsaved = true });
        (await ShowsAsync("hidden/", "payroll rejected False")).Text.ShouldContain("hidden/PORT");
        foreach (var prefix in (string[])["", "hidden/"]) (await GetAsync(prefix, stranger))["services"].ShouldBe("[]");
        var seen = (await GetAsync("", monitor)).Text;
        seen.ShouldContain("payroll");
        seen.ShouldNotContain("hidden/");

        Eventually.Holds(() => Kvctl.Run(monitor, "check"), check => check.ExitCode == 1 && NamesBoth(check));
        Eventually.Holds(() => Kvctl.Run(monitor, "doctor"), NamesBoth);
        string[] metrics = ["kvd_services{state=\"rejected\"}", "kvd_services_unsaved"];
        foreach (var node in _cluster.Nodes)
            await Eventually.HoldsAsync(async () => await node.MetricsAsync(metrics) is [1, 1]);

        using var browser = new Chromium();
        await using var tab = await SignInAsync(browser, "prefix=other/");
        await tab.ClickAsync("#status-tab");
        await tab.MentionsAsync("#service-problems.critical", $"Failed services: payroll on {Dns.GetHostName()}.");
        await tab.FitsPhonesAsync();
        await tab.ClickAsync("#service-problems a");
        await tab.ShowsAsync(States, "rejected");
        await using var monitoring = await browser.OpenAsync($"http://127.0.0.1:{_cluster.Nodes[0].HttpPort}/");
        await monitoring.MentionsAsync("#service-problems.critical", "Failed services: 1.");

        static bool NamesBoth(ProcessResult run) => run.Out.Split("Services that ").Length == 3;
    }

    [Test]
    public async Task The_page_shows_reports_as_text_and_only_where_services_watch()
    {
        await _client.PutAsync("text/env", "v");
        Reporter("shop", Source("text/env/")).Report(new(ServiceState.Trial, [RecordDigest.Of([])]));
        var process = new ServiceProcess(1, "<b>h\u202e", "<img src=x>\e[2J", "sh", 1, 0);
        var reason = $"<i>a</i>\n{new string('w', 100)}";
        var report =
            new ServiceReport(process, 1, 1, ServiceState.Exited, false, reason, [(Source("text/env/"), default)]);
        await SendAsync(_client, report.Next(ServiceMarks.HasPassed));

        using var browser = new Chromium();
        await using var tab = await SignInAsync(browser, "prefix=text/");
        await tab.ShowsAsync(States, "exited", "trial");
        await tab.ShowsAsync(
            "#services .critical td", @"<img src=x>\x1b[2J", @"<b>h\xe2\x80\xae", "exited",
            reason.Replace("\n", @"\x0a"));
        await tab.FitsPhonesAsync();
        await tab.EvaluateAsync<string>("location.hash = '#keys?key=text/env'");
        await tab.ShowsAsync("#services");
        await tab.EvaluateAsync<string>("location.hash = '#keys?key=text/env/PORT'");
        await tab.ShowsAsync(States, "exited", "trial");

        // A failure leaves no old state on the page.
        await tab.EvaluateAsync<object>("""
            window.realFetch = fetch;
            window.fetch = async (url, options) =>
              url.startsWith('v1/services') ? new Response('', { status: 503 }) : realFetch(url, options);
            null
            """);
        await tab.MentionsAsync("#services-note", "unknown");
        await tab.ShowsAsync(States);
    }

    [Test]
    public async Task After_an_edit_in_the_page_a_service_goes_from_trial_to_current()
    {
        await _client.PutAsync("{edit}/COLOUR", "crimson");
        using var service = BackgroundProcess.Kvctl(
            _writer, "exec", "--env", "{edit}/", "--restart-on-change", "--trial", "4s", "--",
            "sh", "-c", "echo $COLOUR; exec sleep 900");
        using var browser = new Chromium();
        await using var tab = await SignInAsync(browser, "key={edit}/COLOUR");
        await tab.ShowsAsync(States, "current");
        await tab.EvaluateAsync<object>($$"""
            window.seen = [];
            new MutationObserver(() => seen.push(document.querySelector('{{States}}')?.textContent))
              .observe(document.getElementById('service-rows'), { childList: true });
            null
            """);

        // On a starved machine, a whole trial may pass between two refreshes.
        var edits = 0;
        await Eventually.HoldsAsync(async () =>
        {
            var value = $"indigo{++edits}";
            await tab.ClickAsync("#edit");
            await tab.ShowsAsync("#editor-services", "A save restarts or reloads 1 service.");
            await tab.FillAsync("#editor-value", value);
            await tab.ClickAsync("#save");
            await tab.ShowsAsync("#value", value);
            service.Prints(value);
            (await GetAsync("{edit}/", _writer)).Text.ShouldNotMatch("crimson|indigo");
            (await ShowsAsync("{edit}/", "sh current True")).Text.ShouldNotMatch("crimson|indigo");
            await tab.ShowsAsync(States, "current");
            return await tab.EvaluateAsync<bool>("seen.includes('trial')");
        });

        // On a phone, the author of a change has a line of its own, so it does not wrap within words.
        await tab.ResizeAsync(390);
        await tab.WaitForAsync("document.querySelector('#recorded .what')?.offsetWidth > 280");
        service.Signal(BackgroundProcess.SigTerm);
        service.End();
    }

    private static ServiceSource Source(string prefix, bool isKey = false) =>
        new(Encoding.UTF8.GetBytes(prefix), isKey);

    private static async Task SendAsync(KvClient client, ServiceReport report)
    {
        var request = new OtherRequest(FrameType.ServiceReport, report.Encode, isRepeatable: true);
        await client.AskAsync(Target.AnyNode, request, _ => true, TimeSpan.FromMinutes(1), default);
    }

    private ApiClient ClientOf(string token) => _cluster.Client(secret: token.Split(':', '@')[2]);

    private ServiceReporter Reporter(string program, params ServiceSource[] sources)
    {
        _reporters.Add(new(async stop => await KvClient.ConnectAsync(_writer, cancellation: stop), program, sources));
        return _reporters[^1];
    }

    /// <summary>Reports the records as a watch gives them to a service.</summary>
    private async Task ReportAsync(string program, params ServiceSource[] sources)
    {
        var digests = new List<RecordDigest>();
        foreach (var source in sources)
        {
            var first = await _client.WatchAsync(source.Prefix, new WatchOptions { IsKey = source.IsKey }).FirstAsync();
            digests.Add(RecordDigest.Of(first.Records.Values));
        }

        Reporter(program, sources).Report(new(ServiceState.Current, [.. digests]));
    }

    private async Task FillAsync(string prefix, int thousands)
    {
        var puts = Enumerable.Range(0, 1_000 * thousands)
            .Select(i => new WriteOperation(WriteKind.Put, Encoding.UTF8.GetBytes($"{prefix}{i}"), "v"u8.ToArray()));
        foreach (var batch in puts.Chunk(1_000)) await _client.BatchAsync(batch.AsMemory(), WriteOptions.Strong);
    }

    private async Task<ApiReply> GetAsync(string prefix, string token)
    {
        using var api = ClientOf(token);
        return (await api.SendAsync($"GET /v1/services?timeout=60s&prefix={Uri.EscapeDataString(prefix)}")).Expect(200);
    }

    /// <summary>Waits for these rows: the program, the state, and whether it is confirmed.</summary>
    private async Task<ApiReply> ShowsAsync(string prefix, params string[] rows)
    {
        ApiReply reply = null!;
        await Eventually.HoldsAsync(async () =>
        {
            reply = await GetAsync(prefix, _writer);
            var shown = reply.Lines[0].GetProperty("services").EnumerateArray().Select(TextOf);
            return shown.Order(StringComparer.Ordinal).SequenceEqual(rows);
        }, what: string.Join(", ", rows.Distinct()));
        return reply;

        static string TextOf(JsonElement row) =>
            $"{row.GetProperty("program")} {row.GetProperty("state")} {row.GetProperty("confirmed")}";
    }

    private async Task<BrowserTab> SignInAsync(Chromium browser, string query)
    {
        var tab = await browser.OpenAsync($"http://127.0.0.1:{_cluster.ApiPorts[1]}/#keys?{query}");
        await tab.FillAsync("#secret", _writer);
        await tab.PressAsync("Enter");
        return tab;
    }
}
