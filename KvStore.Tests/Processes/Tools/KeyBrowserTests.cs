using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Tools;

/// <summary>The keys tab in a browser, on the API port of a secured cluster.</summary>
[Slow]
public sealed class KeyBrowserTests
{
    /// <summary>The browser resolves this name to loopback, but the page cannot know that.</summary>
    private const string RemoteHost = "node.internal";

    private const string Names = "#entries .data";

    private Chromium _browser = null!;
    private KvdCluster _cluster = null!;
    private KvClient _client = null!;
    private string _writer = "";

    private int Port => _cluster.ApiPorts[1];

    [OneTimeSetUp]
    public async Task Start()
    {
        _browser = new Chromium($"--host-resolver-rules=MAP {RemoteHost} 127.0.0.1");
        _cluster = new KvdCluster(ClusterOptions.Api with { IsSecured = true });
        _writer = CreateToken("writer", "--all-keys");
        _client = await KvClient.ConnectAsync(_writer);
        await PutAsync("shop/1", "book");
    }

    [OneTimeTearDown]
    public async Task Stop()
    {
        _browser?.Dispose();
        if (_client is not null) await _client.DisposeAsync();
        _cluster?.Dispose();
    }

    [Test]
    public async Task Both_tabs_need_a_token_which_is_stored_nowhere()
    {
        await using var tab = await OpenAsync("");
        await tab.FillAsync("#secret", "kvd://guess:00112233445566778899aabbccddeeff@host/key");
        await tab.PressAsync("Enter");
        await tab.ShowsAsync("#sign-in-problem", "This token is unknown, revoked or expired.");
        await tab.ShowsAsync("#status, #keys");
        await tab.FillAsync("#secret", _writer.Split(':', '@')[2]);
        await tab.PressAsync("Enter");
        await tab.ShowsAsync("#identity", "writer (write) on n2");
        await tab.MentionsAsync("#nodes", "n3");
        await tab.ClickAsync("#keys-tab");
        await tab.MentionsAsync(Names, "shop/");
        (await tab.EvaluateAsync<string>("`${document.cookie}|${localStorage.length}|${sessionStorage.length}|${location.hash}|${secret.value}`"))
            .ShouldBe("|0|0|#keys|");
    }

    [Test]
    public async Task It_asks_for_no_token_over_plain_http_to_another_host()
    {
        await using var tab = await _browser.OpenAsync($"http://{RemoteHost}:{Port}/#keys");
        await tab.ShowsAsync("#tls-address", $"https://{RemoteHost}:{Port}/");
        await tab.ShowsAsync("#secret");
    }

    [TestCase("read", "--prefix")]
    [TestCase("write", "--read-prefix")]
    public async Task A_reader_of_some_prefixes_starts_there_cannot_edit_and_is_signed_out_by_a_revocation(
        string role, string option)
    {
        await using var tab = await SignInAsync("#keys", CreateToken("reader", "--role", role, option, "shop/", "--prefix", "other/app"));
        await tab.ShowsAsync(Names, "other/app", "shop/");
        await tab.ClickAsync(Names, "shop/");
        await tab.ClickAsync(Names, "1");
        await tab.ShowsAsync("#value", "book");
        await tab.ShowsAsync("#create, #edit, #delete");
        _cluster.OutputOf("token", "revoke", "reader");
        await tab.ShowsAsync("#sign-in-problem", "The token was revoked, or has expired.");
        (await tab.EvaluateAsync<string>("document.body.textContent")).ShouldNotContain("book");
    }

    [Test]
    public async Task It_browses_100_000_keys_a_page_at_a_time()
    {
        var file = Path.Combine(_cluster.Nodes[0].DataDirectory, "..", "many.jsonl");
        var lines = Enumerable.Range(0, 100_000).Select(i => $$$"""{"key":{"utf8":"many/all/{{{i:00000}}}"},"value":{"utf8":"v{{{i}}}"}}""");
        await File.WriteAllLinesAsync(file, lines);
        _cluster.OutputOf("import", file);
        await PutAsync("many/last", "x");
        await using var tab = await SignInAsync("#keys?prefix=many/");
        await tab.ShowsAsync(Names, "all/", "last");
        await tab.ClickAsync(Names, "all/");
        await tab.ShowsAsync(Names, Page(0));
        await tab.ClickAsync("#next");
        await tab.ShowsAsync(Names, Page(100));
        await tab.ClickAsync("#previous");
        await tab.ShowsAsync(Names, Page(0));

        // The rest needs no mouse.
        await tab.PressAsync("/");
        await tab.EvaluateAsync<object>("document.activeElement.setSelectionRange(99, 99)");
        await tab.TypeAsync("999");
        await tab.ShowsAsync(Names, Page(99_900));
        foreach (var key in (string[])["ArrowDown", "End", "Enter"]) await tab.PressAsync(key);
        await tab.ShowsAsync("#value", "v99999");
        await tab.PressAsync("ArrowLeft");
        await tab.ShowsAsync(Names, Page(0));

        static string[] Page(int first) => [.. Enumerable.Range(first, 100).Select(i => $"{i:00000}")];
    }

    [Test]
    public async Task It_creates_edits_and_deletes_a_key()
    {
        await using var tab = await SignInAsync("#keys?prefix=cycle/");
        await tab.ClickAsync("#create");
        await tab.FillAsync("#editor-key", "cycle/a b+ä&?#%");
        await tab.FillAsync("#editor-value", "one");
        await tab.FillAsync("#ttl", "12h");
        await tab.ClickAsync("#save");
        await tab.ShowsAsync("#value", "one");
        var created = await GetAsync("cycle/a b+ä&?#%");
        created.ExpiresAtMs.ShouldNotBe(default);
        await tab.ClickAsync("#edit");
        await tab.FillAsync("#editor-value", "two");
        await tab.PressAsync("Enter", withControl: true);
        await tab.ShowsAsync("#value", "two");
        (await GetAsync("cycle/a b+ä&?#%")).ExpiresAtMs.ShouldBe(created.ExpiresAtMs);
        await tab.ClickAsync("#delete");
        await tab.ClickAsync("#confirm-deletion");
        await tab.ShowsAsync("#absent, #empty", "No key has this prefix.", "This key does not exist.");
    }

    [Test]
    public async Task A_concurrent_change_is_shown_and_not_overwritten()
    {
        await PutAsync("race/a", "first");
        await using var tab = await SignInAsync("#keys?key=race/a");
        await tab.ClickAsync("#edit");
        await tab.FillAsync("#editor-value", "mine");
        await PutAsync("race/a", "theirs");
        await tab.ShowsAsync("#value", "theirs");
        await tab.ClickAsync("#save");
        await tab.ShowsAsync("#conflict-value", "theirs");
        await PutAsync("race/a", "theirs again");
        await tab.ClickAsync("#overwrite");
        await tab.ShowsAsync("#conflict-value", "theirs again");
        await tab.ClickAsync("#overwrite");
        await tab.ShowsAsync("#value, #editor", "mine");

        await tab.ClickAsync("#delete");
        await PutAsync("race/a", "newer");
        await tab.ClickAsync("#confirm-deletion");
        await tab.MentionsAsync("#deletion-problem", "nothing was deleted");
        await tab.ClickAsync("#keep");
        await tab.ClickAsync("#create");
        await tab.FillAsync("#editor-key", "race/a");
        await tab.ClickAsync("#save");
        await tab.ShowsAsync("#conflict-value", "newer");
        (await GetAsync("race/a")).Value.ToArray().ShouldBe("newer"u8.ToArray());
    }

    [Test]
    public async Task The_listing_and_the_open_key_follow_changes()
    {
        await PutAsync("live/b", "old");
        await using var tab = await SignInAsync("#keys?prefix=live/");
        await tab.ClickAsync(Names, "b");
        await tab.ShowsAsync("#value", "old");
        await PutAsync("live/a/deep", "x");
        await PutAsync("live/b", "new");
        await tab.ShowsAsync($"{Names}, #value", "a/", "b", "new");
        (await tab.EvaluateAsync<string>("document.activeElement.hash")).ShouldEndWith("key=live/b");
        await _client.DeleteAsync("live/b"u8.ToArray());
        await tab.ShowsAsync($"{Names}, #absent", "a/", "This key does not exist.");
    }

    [Test]
    public async Task Html_and_hidden_characters_are_shown_as_text()
    {
        const string html = "<img src=x onerror=\"document.title='taken'\">";
        await PutAsync($"odd/{html}", $"</pre><script>document.title='taken'</script>{html}\0\e[2J\u202egnp.exe");
        await PutAsync("odd/..", "dots");
        await _client.PutAsync(Encoding.Latin1.GetBytes("odd/\n\xff\u00e2\u0080\u00ae"), new byte[] { 0xff, 0, 0x41 });
        await using var tab = await SignInAsync("#keys?prefix=odd/");
        await tab.ShowsAsync(Names, @"\x0a\xff\xe2\x80\xae", "..", html);
        await tab.ClickAsync(Names, "xff");
        await tab.MentionsAsync("#value", "0000  ff 00 41 ");
        await tab.ClickAsync(Names, "..");
        await tab.ShowsAsync("#value", "dots");
        await tab.ClickAsync(Names, "img");
        await tab.ShowsAsync("#value", $@"</pre><script>document.title='taken'</script>{html}\x00\x1b[2J\xe2\x80\xaegnp.exe");
        (await tab.EvaluateAsync<string>("`${document.images.length} ${document.scripts.length} ${document.title}`")).ShouldBe("0 1 keys: kvd");
        await tab.FitsPhonesAsync();
    }

    /// <param name="value">Each character stands for one byte.</param>
    [TestCase("crlf", "a\r\nb\r\n")]
    [TestCase("mixed", "\na\r\nb\nc\rd")]
    [TestCase("bom", "\u00ef\u00bb\u00bf{\"id\": 12345678901234567890,\t\"x\":1.0}")]
    [TestCase("invalid", "\u00ff\u00c3(\u00ed\u00a0\u0080\0 \\x41 \\\u00ff \u00c3\u00a4")]
    [TestCase("backslashes", @"C:\new\x41")]
    public async Task An_edit_alters_no_other_byte(string name, string value)
    {
        await _client.PutAsync(Encoding.UTF8.GetBytes($"bytes/{name}"), Encoding.Latin1.GetBytes(value));
        await using var tab = await SignInAsync($"#keys?key=bytes/{name}");
        await tab.ClickAsync("#edit");
        await tab.TypeAsync("!");
        await tab.ClickAsync("#save");
        await tab.ShowsAsync("#editor");
        Encoding.Latin1.GetString((await GetAsync($"bytes/{name}")).Value.Span).ShouldBe($"!{value}");
    }

    [Test]
    public async Task It_asks_before_it_saves_broken_json()
    {
        await PutAsync("book", """{"price": 9}""");
        await using var tab = await SignInAsync("#keys?key=book");
        await tab.EvaluateAsync<int>("(window.confirm = () => ++window.questions > 1, window.questions = 0)");
        await tab.ClickAsync("#edit");
        await tab.FillAsync("#editor-value", """{"price": 9,""");
        await tab.ClickAsync("#save");
        await tab.WaitForAsync("questions === 1 && editor.open && !save.disabled");
        (await GetAsync("book")).ValueText.ShouldBe("""{"price": 9}""");
        await tab.ClickAsync("#save");
        await tab.ShowsAsync("#editor");
        (await GetAsync("book")).ValueText.ShouldBe("""{"price": 9,""");
    }

    [Test]
    public async Task The_json_view_and_the_editor_keep_numbers_and_repeated_names()
    {
        await PutAsync("json", """{"a":12345678901234567890,"a":[1.0,{ },"\"]"]}""");
        await using var tab = await SignInAsync("#keys?key=json");
        await tab.ShowsAsync("#value", "{\n  \"a\": 12345678901234567890,\n  \"a\": [\n    1.0,\n    {},\n    \"\\\"]\"\n  ]\n}");
        await tab.ClickAsync("#edit");
        await tab.TypeAsync(" ");
        await tab.ClickAsync("#save");
        await tab.ShowsAsync("#editor");
        Encoding.UTF8.GetString((await GetAsync("json")).Value.Span).ShouldStartWith(" {\"a\":12345678901234567890,");
    }

    [Test]
    public async Task Only_the_beginning_of_a_large_value_is_laid_out()
    {
        await PutAsync("large", string.Concat(Enumerable.Repeat("a\0", 4 << 20)));
        await using var tab = await SignInAsync("#keys?key=large");
        await tab.ShowsAsync("#value p", "These are the first 128 KiB of 8 MiB.");
        (await tab.EvaluateAsync<int>("document.querySelectorAll('*').length")).ShouldBeLessThan(5_000);
        await tab.ClickAsync("#edit");
        await tab.MentionsAsync("#editor-file", "too large to edit here");
    }

    [Test]
    public async Task It_shows_the_holder_of_a_lock_and_leaves_it_alone()
    {
        var options = new LockOptions { Ttl = TimeSpan.FromMinutes(10), Value = "host7"u8.ToArray() };
        await using var held = await _client.LockAsync("locks/report"u8.ToArray(), options);
        var lease = (await GetAsync("locks/report")).Lease;
        await using var tab = await SignInAsync("#keys?key=locks/report");
        await tab.MentionsAsync("#facts", $"Lease{lease:x16} (time to live 10 min)Holderhost7Fencing token");
        await tab.ClickAsync("#edit");
        await tab.FillAsync("#editor-value", "host8");
        await tab.ClickAsync("#save");
        await tab.MentionsAsync("#editor-loss", "kvctl lock KEY --evict");
        await tab.MentionsAsync("#editor-problem", "The lock is unchanged");
        await _client.BatchAsync([held.Check]);
    }

    [Test]
    public async Task The_history_shows_authors_and_diffs_and_restores_a_value_unless_it_has_changed()
    {
        _cluster.Done("history", "enable", "undo/");
        await PutAsync("undo/k", "a\nb\nc\n");
        await PutAsync("undo/k", "a\n<img src=x>\nc\n");
        await using var tab = await SignInAsync("#keys?key=undo/k");
        await tab.ShowsAsync("#recorded .what", "Changed by writer from 127.0.0.1", "Changed by writer from 127.0.0.1");
        await tab.ShowsAsync("#recorded .removed, #recorded .added", "- b\n", "+ <img src=x>\n");
        await tab.FitsPhonesAsync();

        await tab.ClickAsync("#recorded .restore");
        await tab.ShowsAsync("#restoration .added", "+ b\n");
        await PutAsync("undo/k", "concurrent");
        await tab.ClickAsync("#confirm-restoration");
        await tab.MentionsAsync("#restoration-problem", "changed meanwhile");
        await tab.ClickAsync("#cancel-restoration");
        await tab.ShowsAsync("#recorded .restore", "Restore", "Restore");
        await tab.ClickAsync("#recorded details:last-child .restore");
        await tab.ClickAsync("#confirm-restoration");
        await tab.ShowsAsync("#value", "a\nb\nc\n");
    }

    [Test]
    public async Task A_deleted_folder_returns_after_its_plan_and_what_a_program_wrote_stays()
    {
        foreach (var name in new[] { "a", "b", "c" }) await PutAsync($"folder/{name}", $"old {name}");
        _cluster.Done("delete", "--prefix", "folder/");
        await PutAsync("folder/b", "program");
        await PutAsync("folder/d", "program");
        await using var tab = await SignInAsync("#keys?prefix=folder/");
        await tab.ClickAsync("#recent");
        await tab.MentionsAsync("#folder-rows", "deleted 3 keys");
        await tab.FitsPhonesAsync();

        await tab.ClickAsync("#folder-rows button", "Undo");
        await tab.MentionsAsync("#folder-status", "to add: 2, to replace: 0, to delete: 0, skipped: 1");
        await PutAsync("folder/c", "concurrent");
        await tab.ClickAsync("#confirm-rollback");

        await tab.ShowsAsync("#folder-status", "Restored: 1 key.");
        await tab.ShowsAsync("#folder-rows .what", "folder/c: it has changed meanwhile", "'folder/b' has changed since that command");
        var records = await _client.GetManyAsync([.. "abcd".Select(name => (ReadOnlyMemory<byte>)Encoding.UTF8.GetBytes($"folder/{name}"))]);
        records.Select(record => record.ValueText).ShouldBe(["old a", "program", "concurrent", "program"]);
    }

    [Test]
    public async Task A_sync_that_has_pruned_the_wrong_folder_is_found_by_its_author_and_undone()
    {
        await PutAsync("pruned/kept", "old");
        var source = Directory.CreateDirectory(_cluster.PathOf("wrong")).FullName;
        await File.WriteAllTextAsync(Path.Combine(source, "wrong"), "new");
        _cluster.Done("sync", source, "pruned/", "--prune", "--message", "commit 1a2b");
        await using var tab = await SignInAsync("#keys?prefix=pruned/");
        await tab.ClickAsync("#recent");
        await tab.MentionsAsync("#folder-rows", "commit 1a2b");

        await tab.ClickAsync("#folder-rows button", "Undo");
        await tab.MentionsAsync("#folder-status", "to add: 1, to replace: 0, to delete: 1");
        await tab.ClickAsync("#confirm-rollback");

        await tab.ShowsAsync("#folder-status", "Restored: 1 key. Deleted: 1 key.");
        _cluster.OutputOf("scan", "pruned/", "--keys-only", "--quorum").ShouldBe("pruned/kept");
    }

    [Test]
    public async Task A_reader_never_sees_half_of_an_undo_under_a_hash_tag([Values("Undo", "Roll back")] string button)
    {
        var prefix = $"{{shop}}/{button[0]}/";
        for (var i = 0; i < 30; i++) await _client.PutAsync($"{prefix}K{i}", "good", new() { Ttl = TimeSpan.FromHours(1) });
        await File.WriteAllLinesAsync(_cluster.PathOf("bad.env"), Enumerable.Range(0, 30).Select(i => $"K{i}=bad"));
        _cluster.Done("sync", _cluster.PathOf("bad.env"), prefix);
        await using var tab = await SignInAsync($"#keys?prefix={Uri.EscapeDataString(prefix)}");
        await tab.ClickAsync("#recent");
        await tab.ClickAsync("#folder-rows button", button);
        await tab.MentionsAsync("#folder-rows .added", "good");
        await tab.MentionsAsync("#folder-rows summary", "changed by operator");
        await tab.FitsPhonesAsync();

        var undo = Task.Run(async () =>
        {
            await tab.ClickAsync("#confirm-rollback");
            await tab.ShowsAsync("#folder-status", "Restored: 30 keys.");
        });
        while (!undo.IsCompleted) (await _client.ScanRecordsAsync(prefix).CountAsync(record => record.ValueText == "good")).ShouldBeOneOf(0, 30);
        await undo;
        var records = await _client.ScanRecordsAsync(prefix).ToListAsync();
        records.Count(record => record is { ValueText: "good", ExpiresAtMs: not null } && record.Revision == records[0].Revision).ShouldBe(30);
        _cluster.OutputOf("undo", "--prefix", prefix).ShouldMatch("writer from .* put 30 keys");
    }

    [Test]
    public async Task A_message_cannot_reorder_the_text_around_it()
    {
        await File.WriteAllTextAsync(_cluster.PathOf("noted.env"), "A=1");
        _cluster.Done("sync", _cluster.PathOf("noted.env"), "noted/", "--message", "größe\u202eab");
        await using var tab = await SignInAsync("#keys?prefix=noted/&key=noted/A");
        await tab.MentionsAsync("#recorded", @"größe\xe2\x80\xaeab");
        await tab.ClickAsync("#recent");
        await tab.MentionsAsync("#folder-rows", @"größe\xe2\x80\xaeab");
    }

    [Test]
    public async Task A_secret_is_masked_until_asked_and_its_last_change_has_an_undo()
    {
        await PutAsync("masked/DB_PASSWORD", "first-secret");
        _cluster.Done("put", "masked/DB_PASSWORD", "second-secret");
        await using var tab = await SignInAsync("#keys?key=masked/DB_PASSWORD");
        await tab.ClickAsync("#recorded .undo");
        await tab.MentionsAsync("#folder-status", "to replace: 1");
        (await tab.EvaluateAsync<string>("document.body.textContent")).ShouldNotContain("-secret");
        await tab.ClickAsync("#confirm-rollback");
        await tab.ShowsAsync("#folder-status", "Restored: 1 key.");
        await tab.ClickAsync("#close-changes");

        // The page's own write is a manual change, too.
        await tab.MentionsAsync("#recorded details:first-child .what", "Changed by writer");
        await tab.ClickAsync("#value .reveal");
        await tab.ShowsAsync("#value", "first-secret");
    }

    [Test]
    public async Task The_history_appears_with_its_first_diff_so_that_its_buttons_do_not_move()
    {
        _cluster.Done("history", "enable", "steady/");
        await PutAsync("steady/k", "old");
        await PutAsync("steady/k", "new");
        await using var tab = await SignInAsync("#keys?prefix=steady/");
        await tab.EvaluateAsync<object>("new MutationObserver(() => window.first ??= recorded.innerText || null).observe(recorded, { childList: true })");
        await tab.ClickAsync(Names, "k");
        await tab.WaitForAsync("window.first");
        (await tab.EvaluateAsync<string>("first")).ShouldContain("+ new");
    }

    [Test]
    public async Task A_click_of_these_tests_reaches_a_button_that_moves_and_nothing_else()
    {
        await using var tab = await SignInAsync("#keys?key=shop/1");
        await tab.EvaluateAsync<object>("void (edit.scrollIntoView = () => queueMicrotask(() => actions.style.direction = 'rtl'))");
        await tab.ClickAsync("#edit");
        (await tab.EvaluateAsync<string>("[...document.querySelectorAll('dialog[open]')].map(dialog => dialog.id).join()")).ShouldBe("editor");
    }

    [Test]
    public async Task A_search_finds_names_in_folders_and_a_deleted_key_returns()
    {
        _cluster.Done("history", "enable", "find/");
        foreach (var key in (string[])["find/config/Page/Title", "find/config/Page/Size", "find/gone"]) await PutAsync(key, "v");
        await _client.DeleteAsync("find/gone");
        await using var tab = await SignInAsync("#keys?prefix=find/");
        await tab.FillAsync("#search", "title");
        await tab.ShowsAsync(Names, "config/Page/Title");
        await tab.FillAsync("#search", "o");
        await tab.ClickAsync("#deleted");
        await tab.ShowsAsync(Names, "gone");

        await tab.ClickAsync(Names, "gone");
        await tab.ClickAsync("#recorded .restore");
        await tab.ClickAsync("#confirm-restoration");
        await tab.ShowsAsync("#value", "v");
    }

    [Test]
    public async Task The_list_counts_down_to_an_expiry_apart_from_the_time_of_the_change()
    {
        await _client.PutAsync("ttl/promo", "XMAS", new() { Ttl = TimeSpan.FromHours(10) });
        await using var tab = await SignInAsync("#keys?prefix=ttl/");
        await tab.ShowsAsync("#entries .tag", "expires in 10 h");
        await tab.EvaluateAsync<object>("{ const later = Date.now() + 551 * 60_000; Date.now = () => later; null }");
        await tab.ShowsAsync("#entries .tag", "expires in 49 min");
        await tab.FitsPhonesAsync();
    }

    [Test]
    public async Task Joiners_and_selectors_are_escaped_except_within_emoji()
    {
        const string Emoji = "👩🏽\u200d💻❤\ufe0f\u200d🔥1\ufe0f\u20e3";
        await PutAsync($"emoji/{Emoji}", "a\u200db\ufe0f");
        await using var tab = await SignInAsync("#keys?prefix=emoji/");
        await tab.ClickAsync(Names, Emoji);
        await tab.ShowsAsync("#value", @"a\xe2\x80\x8db\xef\xb8\x8f");
    }

    [Test]
    public async Task Sizes_and_busy_keys_are_text_and_lead_to_their_keys()
    {
        await PutAsync("size/<b>big/k", new string('v', 3_000));
        await PutAsync("size/small/k", "v");
        await using var tab = await SignInAsync("#keys?prefix=size/");
        await tab.ClickAsync("#count");
        await tab.ShowsAsync("#sizes-total", "2 keys of 3 KiB under size/.");
        await tab.ShowsAsync("#sizes-folders a", "size/<b>big/", "size/small/");
        await tab.FitsPhonesAsync();
        await tab.ClickAsync("#sizes-keys a", "size/small/k");
        await tab.ShowsAsync("#value", "v");

        await tab.ClickAsync("#status-tab");
        await Eventually.HoldsAsync(async () =>
        {
            await _client.GetAsync("size/<b>big/k");
            return (await tab.TextsAsync("#busy-keys a")).Contains("size/<b>big/k");
        });
        await tab.MentionsAsync("#busy-clients", "writer from 127.0.0.1");
        await tab.FitsPhonesAsync();
    }

    private string CreateToken(string name, params string[] options) =>
        KvdCluster.Retry(() => _cluster.Nodes[0].LocalSocket, ["token", "create", name, .. options]).Out.Trim();

    private async Task PutAsync(string key, string value) => await _client.PutAsync(Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(value));

    private async Task<ReadResult> GetAsync(string key) => await _client.GetAsync(Encoding.UTF8.GetBytes(key));

    private Task<BrowserTab> OpenAsync(string fragment) => _browser.OpenAsync($"http://127.0.0.1:{Port}/{fragment}");

    private async Task<BrowserTab> SignInAsync(string fragment, string? token = null)
    {
        var tab = await OpenAsync(fragment);
        await tab.FillAsync("#secret", token ?? _writer);
        await tab.PressAsync("Enter");
        return tab;
    }
}
