using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Services;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.WebPage;

/// <summary>A restore, an undo and a deletion say beforehand what they will do.</summary>
internal sealed class PageHistoryTests : PageFixture
{
    [Test]
    public async Task Rows_restores_and_plans_show_each_change_of_the_expiry()
    {
        Cluster.Done("put", Key, "v1", "--ttl", "10h");
        Cluster.Done("put", Key, "v2");
        await using var tab = await OpenKeyAsync();
        await tab.MentionsAsync("#recorded details:first-child .tag", "no longer expires");
        await tab.MentionsAsync("#recorded details:last-child .tag", "expiry ");
        await tab.ClickAsync("#recorded .restore");
        await tab.MentionsAsync("#restoration-expiry", "(in 10 h), instead of never.");
        await tab.ClickAsync("#confirm-restoration");
        await tab.WaitForAsync("recorded.children.length === 3");

        await tab.ClickAsync("#recorded .restore");
        await tab.MentionsAsync("#restoration-expiry", "Expiry: never, instead of ");
        await tab.ClickAsync("#cancel-restoration");
        await tab.ClickAsync("#recorded .undo");
        await tab.MentionsAsync("#folder-rows summary", "Expiry: never, instead of ");
        await tab.FitsPhonesAsync();
    }

    [Test]
    public async Task The_undo_of_a_creation_says_that_it_deletes([Values(0, 1 << 20)] int bytes)
    {
        await using var tab = await OpenFolderAsync();
        await tab.ClickAsync("#create");
        await tab.FillAsync("#editor-key", Key);
        await tab.UseFileAsync("a", bytes);
        await tab.ClickAsync("#save");
        await tab.ClickAsync("#recorded .undo");
        await tab.ShowsAsync(
            "#folder-rows p", "The key will be deleted.",
            $"Before: {(bytes == 0 ? "an empty value" : "a value of 1 MiB")}. After: no record.");
        await tab.ClickAsync("#confirm-rollback");
        await tab.ShowsAsync("#folder-status", "Deleted: 1 key.");
    }

    [Test]
    public async Task No_undo_is_offered_if_the_old_record_has_expired_since()
    {
        Cluster.Done("put", Key, "v1", "--ttl", "1h");
        Cluster.Done("put", Key, "v2");
        await using var tab = await OpenKeyAsync();
        await tab.ShowsAsync("#recorded button", "Undo", "Restore");
        await tab.EvaluateAsync<object>("{ const later = Date.now() + 2 * 3600_000; Date.now = () => later; null }");
        await tab.MentionsAsync("#recorded .tag", "expired ");
        await tab.ShowsAsync("#recorded button");
    }

    [Test]
    public async Task A_masked_diff_is_that_of_the_open_dialog()
    {
        var key = $"{Folder}password";
        foreach (var value in (string[])["one", "two", "three"]) Cluster.Done("put", key, value);
        await using var tab = await OpenKeyAsync(key);
        await tab.ClickAsync("#recorded .restore");
        await tab.ClickAsync("#cancel-restoration");
        await tab.ClickAsync("#recorded details:last-child .restore");
        await tab.ClickAsync("#restoration .reveal");
        await tab.ShowsAsync("#restoration .added", "+ one\n");
    }

    [Test]
    public async Task The_diff_of_json_on_one_line_shows_the_changed_field()
    {
        Cluster.Done("put", Key, """{"a":1,"b":12345678901234567890,"c":3}""");
        Cluster.Done("put", Key, """{"a":1,"b":12345678901234567891,"c":3}""");
        await using var tab = await OpenKeyAsync();
        const string Changed = "#recorded :is(.removed, .added)";
        await tab.ShowsAsync(Changed, "-   \"b\": 12345678901234567890,\n", "+   \"b\": 12345678901234567891,\n");

        // Indents would hide this change.
        const string Spaced = """{"a": 1,"b":12345678901234567891,"c":3}""";
        Cluster.Done("put", Key, Spaced);
        await tab.ShowsAsync("#recorded .added", $"+ {Spaced}\n");
    }

    [Test]
    public async Task Each_dialog_counts_the_services_and_the_table_tells_namesakes_apart()
    {
        Cluster.Done("put", Key, "v1");
        Cluster.Done("put", Key, "v2");
        ServiceReporter[] services = [ReporterOf(Folder), ReporterOf($"{Folder}other/")];
        try
        {
            await using var tab = await OpenFolderAsync();
            await tab.MentionsAsync("#service-rows td", $" for {Folder}other/");
            await tab.ClickAsync(KeysTab.Names, "k");
            foreach (var button in (string[])["#delete", "#recorded .restore", "#recorded .undo"])
            {
                await tab.ClickAsync(button);
                await tab.MentionsAsync("dialog p", "This restarts or reloads 1 service.");
                await tab.PressAsync("Escape");
                await tab.ShowsAsync("dialog");
            }
        }
        finally
        {
            await Task.WhenAll(services.Select(service => service.EndAsync(ServiceState.Stopped)));
        }

        static ServiceReporter ReporterOf(string prefix)
        {
            var endpoints = Cluster.Endpoints;
            var reporter = new ServiceReporter(
                async stop => await KvClient.ConnectAsync(endpoints, cancellation: stop), "sh",
                [new ServiceSource(Encoding.UTF8.GetBytes(prefix), false)]);
            reporter.Report(new(ServiceState.Trial, [RecordDigest.Of([])]));
            return reporter;
        }
    }

    /// <summary>The page's nodes are made to answer as those below feature level 8, or without a history.</summary>
    [TestCase("new Response(answer.body)", "the history keeps none above 256 KiB")]
    [TestCase("new Response('', { status: 404 })", "no history is kept for this key")]
    public async Task Each_dialog_says_what_the_history_could_not_keep(string answer, string cause)
    {
        var loss = $"No undo can bring the present value (1 MiB) back, because {cause}.";
        Cluster.Done("put", Key, "small");
        await PutAsync(new string('a', 1 << 20));
        await using var tab = await OpenKeyAsync();
        await tab.ClickAsync("#recorded .restore");
        await tab.MentionsAsync("#restoration-diff", "Before: a value of 1 MiB.");
        await tab.EvaluateAsync<object>($$"""
            const real = fetch;
            window.fetch = (url, options) =>
              real(url, options).then(answer => url.startsWith('v1/history/') ? {{answer}} : answer);
            null
            """);

        // A loss that has arisen while the dialog was open stops the first click.
        await tab.ClickAsync("#confirm-restoration");
        await tab.ShowsAsync("#restoration-loss", loss);
        await tab.ClickAsync("#cancel-restoration");
        await tab.ClickAsync("#delete");
        await tab.ShowsAsync("#deletion-loss", loss);
        await tab.ClickAsync("#keep");
        await tab.ClickAsync("#edit");
        await tab.UseFileAsync("mine");
        await tab.ShowsAsync("#editor-loss", loss);
        await tab.DiscardAsync();
        await tab.CreateAsync(Key, "mine");
        await tab.ShowsAsync("#editor-loss, #overwrite", loss, "Replace this value with mine");
        (await StoredAsync()).Value.Length.ShouldBe(1 << 20);
        await tab.ClickAsync("#overwrite");
        await tab.ShowsAsync("#editor, #value", "mine");
    }
}
