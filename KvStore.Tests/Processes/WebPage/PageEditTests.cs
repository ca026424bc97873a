using KvStore.Protocol.Client;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.WebPage;

/// <summary>The editor stores what was meant, or changes nothing and says why.</summary>
internal sealed class PageEditTests : PageFixture
{
    private static readonly TimeSpan s_hour = TimeSpan.FromHours(1);

    [Test]
    public async Task The_original_value_is_no_success_while_the_store_has_another()
    {
        await PutAsync("x");
        await using var tab = await OpenKeyAsync();
        await tab.EditAsync("y");
        await PutAsync("z");
        await tab.ClickAsync("#save");
        await tab.ShowsAsync("#conflict-value", "z");
        await PutAsync("newer");
        await tab.FillAsync("#editor-value", "x");
        await tab.ClickAsync("#save");
        await tab.ShowsAsync("#conflict-value", "newer");
        await tab.ClickAsync("#overwrite");
        await tab.ShowsAsync("#editor, #value", "x");
    }

    [Test]
    public async Task Clear_text_replaces_an_encrypted_value_only_at_the_second_save()
    {
        await PutAsync(Daemon.Ctl.Data.AgeFileTests.Armor);
        await using var tab = await OpenKeyAsync();
        await tab.EditAsync("clear");
        await tab.ClickAsync("#save");
        await tab.ShowsAsync("#editor-problem", "Not saved: the stored value is encrypted, but yours is not. "
            + "Encrypt it, too, or repeat the save to store it as clear text.");
        (await StoredAsync()).ValueText.ShouldNotBe("clear");
        await tab.ClickAsync("#save");
        await tab.ShowsAsync("#editor, #value", "clear");
    }

    [Test]
    public async Task An_edit_of_a_registration_keeps_its_lease()
    {
        await using var lease = await Client.GrantAsync(Key, s_hour);
        await Client.PutAsync(Key, "x", new WriteOptions { Lease = lease.Id });
        await using var tab = await OpenKeyAsync();
        await tab.EditAsync("y");
        await tab.MentionsAsync("#editor-loss", "the record has a lease");
        await tab.ClickAsync("#save");
        await tab.ShowsAsync("#editor, #value", "y");
        (await StoredAsync()).Lease.ShouldBe(lease.Id);
    }

    [Test]
    public async Task A_save_without_a_change_writes_nothing()
    {
        await PutAsync("x");
        var before = await StoredAsync();
        await using var tab = await OpenKeyAsync();
        await tab.EditAsync("x");
        await tab.ClickAsync("#save");
        await tab.ShowsAsync("#editor");
        (await StoredAsync()).Revision.ShouldBe(before.Revision);
    }

    [TestCase(true, "gone")]
    [TestCase(true, "permanent")]
    [TestCase(false, "expiring")]
    public async Task An_overwrite_asks_for_the_expiry_if_that_has_changed_too(bool expires, string meanwhile)
    {
        await PutAsync("old", ttl: expires ? s_hour : null);
        await using var tab = await OpenKeyAsync();
        await tab.EditAsync("mine");
        await PutAsync("theirs", ttl: meanwhile switch
        {
            "gone" => TimeSpan.FromMilliseconds(1),
            "expiring" => s_hour,
            _ => null,
        });
        await tab.ShowsAsync("#absent, #value", meanwhile == "gone" ? "This key does not exist." : "theirs");
        await tab.ClickAsync("#save");
        await tab.ClickAsync("#overwrite");
        await tab.ShowsAsync("#editor-problem", "Not saved: enter a time to live, or never.");
        (await StoredAsync()).ValueText.ShouldNotBe("mine");
        await tab.TypeAsync("10 Hours");
        await tab.ClickAsync("#overwrite");
        await tab.ShowsAsync("#entries .tag", "expires in 10 h");
        await tab.ShowsAsync("#editor, #value", "mine");
    }

    [Test]
    public async Task An_overwrite_does_not_ask_if_neither_record_expires()
    {
        await PutAsync("old");
        await using var tab = await OpenKeyAsync();
        await tab.EditAsync("mine");
        await Client.DeleteAsync(Key, WriteOptions.Strong);
        await tab.ClickAsync("#save");
        await tab.ClickAsync("#overwrite", "Create it again");
        await tab.ShowsAsync("#editor, #value", "mine");
    }

    [Test]
    public async Task Never_may_have_capitals_but_a_capital_M_is_no_minute()
    {
        await PutAsync("v", ttl: s_hour);
        await using var tab = await OpenKeyAsync();
        await tab.ClickAsync("#edit");
        await tab.FillAsync("#ttl", "1M");
        await tab.ClickAsync("#save");
        await tab.MentionsAsync("#editor-problem", "1M");
        await tab.FillAsync("#ttl", "Never");
        await tab.ClickAsync("#save");
        await tab.ShowsAsync("#editor");
        (await StoredAsync()).ExpiresAtMs.ShouldBeNull();
    }

    [TestCase("DB_PASSWORD", "hunter2")]
    [TestCase("database", "postgres://shop:hunter2@db/shop")]
    [TestCase("env", "PORT=80\nAPI_TOKEN=hunter2")]
    [TestCase("json", """{"password": "hunter2"}""")]
    public async Task A_secret_stays_hidden_in_a_conflict_and_in_the_editor(string name, string value)
    {
        await PutAsync(value, Folder + name);
        await using var tab = await OpenKeyAsync(Folder + name);
        for (var round = 0; round < 2; round++)
        {
            await tab.CreateAsync(Folder + name, "");
            await tab.MentionsAsync("#conflict-value", "may be a secret");
            (await tab.AllTextAsync()).ShouldNotContain("hunter2");
            await tab.ClickAsync("#conflict .reveal");
            await tab.MentionsAsync("#conflict-value", "hunter2");
            await tab.DiscardAsync();
        }

        const string Security = "getComputedStyle(document.activeElement).webkitTextSecurity";
        await tab.ClickAsync("#edit");
        (await tab.EvaluateAsync<string>(Security)).ShouldBe("disc");
        await tab.ClickAsync("#unmask");
        (await tab.EvaluateAsync<string>(Security)).ShouldBe("none");
    }

    [TestCase("https://example.org:8443/a@b")]
    [TestCase("key=colour\nmax_tokens=5\nbypass=true")]
    [TestCase("PASSWORD=${FROM_VAULT}")]
    public async Task An_ordinary_value_is_not_hidden(string value)
    {
        await PutAsync(value);
        await using var tab = await OpenKeyAsync();
        await tab.ShowsAsync("#value", value);
    }

    [Test]
    public async Task The_repeat_of_a_write_whose_answer_was_lost_succeeds()
    {
        await using var tab = await OpenFolderAsync();
        await tab.LoseNextAnswerAsync();
        await tab.CreateAsync(Key, "one");
        await RepeatAsync("#save");
        await tab.ShowsAsync("#value", "one");

        await tab.EditAsync("two");
        await tab.FillAsync("#ttl", "1h");
        await LoseAndRepeatAsync("#save");
        await tab.ShowsAsync("#value", "two");

        await tab.ClickAsync("#recorded .restore");
        await LoseAndRepeatAsync("#confirm-restoration");
        await tab.ShowsAsync("#value", "one");

        await tab.ClickAsync("#delete");
        await LoseAndRepeatAsync("#confirm-deletion");
        await tab.MentionsAsync("#recorded details:first-child .what", "Deleted");

        await tab.ClickAsync("#recorded .undo");
        await tab.LoseNextAnswerAsync();
        await tab.ClickAsync("#confirm-rollback");
        await tab.ClickAsync("#confirm-rollback", "Try again");
        await tab.ShowsAsync("#folder-status, #folder-problem", "Restored: 1 key.");
        await tab.WaitForAsync("recorded.children.length === 5");

        async Task LoseAndRepeatAsync(string button)
        {
            await tab.LoseNextAnswerAsync();
            await tab.ClickAsync(button);
            await RepeatAsync(button);
        }

        async Task RepeatAsync(string button)
        {
            await tab.MentionsAsync("dialog .problem", "It is safe to try again.");
            await tab.ClickAsync(button);
            await tab.ShowsAsync("dialog");
        }
    }

    [Test]
    public async Task An_equal_write_from_another_dialog_is_no_repeat()
    {
        await using var tab = await OpenFolderAsync();
        await tab.LoseNextAnswerAsync();
        await tab.CreateAsync(Key, "v");
        await tab.MentionsAsync("#editor-problem", "It is safe to try again.");
        await tab.DiscardAsync();
        await Client.DeleteAsync(Key, WriteOptions.Strong);
        await tab.CreateAsync(Key, "v");
        await tab.ShowsAsync("#editor, #value", "v");
    }

    [Test]
    public async Task A_new_key_needs_a_name()
    {
        await using var tab = await OpenFolderAsync();
        await tab.CreateAsync(Folder, "v");
        await tab.MentionsAsync("#editor-problem", "needs a name");
        (await StoredAsync(Folder)).Found.ShouldBeFalse();
        await tab.FillAsync("#editor-key", $@"{Folder[..^1]}\x2f");
        await tab.ClickAsync("#save");
        await tab.ShowsAsync(KeysTab.Names, "(the prefix itself)");
    }

    [Test]
    public async Task An_edit_outlasts_the_end_of_its_token()
    {
        var cluster = SharedCluster.Secured;
        var (first, second) = (cluster.TokenFor("page-ending", Folder), cluster.TokenFor("page-next", Folder));
        cluster.Done("put", Key, "old");
        await using var tab = await Browser.OpenAsync(cluster.Nodes[0], "key", Key);
        await SignInAsync(first);
        await tab.EditAsync("mine");
        cluster.Done("token", "revoke", "page-ending");
        await tab.MentionsAsync("#sign-in", "The token was revoked, or has expired.");
        await tab.MentionsAsync("#suspended", "Your edit is kept.");
        await tab.ShowsAsync("dialog");
        await SignInAsync(second);
        await tab.ClickAsync("#save");
        await tab.ShowsAsync("#editor, #value", "mine");

        async Task SignInAsync(string token)
        {
            await tab.FillAsync("#secret", token);
            await tab.PressAsync("Enter");
        }
    }
}
