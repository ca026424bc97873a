using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.WebPage;

/// <summary>The list agrees with the store, and leads to the open key.</summary>
internal sealed class PageListTests : PageFixture
{
    [Test]
    public async Task Search_results_and_deleted_keys_follow_changes()
    {
        await using var tab = await OpenFolderAsync();
        await tab.FillAsync("#search", "cat");
        await tab.ShowsAsync("#empty", "No such key was found.");
        await tab.CreateAsync($"{Folder}cat", "v");
        await tab.ShowsAsync(KeysTab.Names, "cat");
        await PutAsync("v", $"{Folder}wild/bobcat");
        await tab.ShowsAsync(KeysTab.Names, "cat", "wild/bobcat");
        await tab.ClickAsync("#delete");
        await tab.ClickAsync("#confirm-deletion");
        await tab.ShowsAsync(KeysTab.Names, "wild/bobcat");

        await tab.ClickAsync("#deleted");
        await tab.ShowsAsync(KeysTab.Names, "cat");
        await tab.ClickAsync("#recorded .restore");
        await tab.ClickAsync("#confirm-restoration");
        await tab.ShowsAsync($"{KeysTab.Names}, #value", "v");
    }

    [TestCase(300, "Page 3", "Page 2")]
    [TestCase(10_200, "A later page", "Page 1")]
    public async Task A_link_opens_the_page_of_its_key(int keys, string page, string previous)
    {
        var puts = Enumerable.Range(0, keys)
            .Select(i => new WriteOperation(WriteKind.Put, Encoding.UTF8.GetBytes($"{Folder}{i:00000}"), default));
        foreach (var batch in puts.Chunk(1_000)) await Client.BatchAsync(batch.AsMemory(), WriteOptions.Strong);
        var name = $"{keys - 10:00000}";
        await using var tab = await OpenKeyAsync(Folder + name);
        await tab.ShowsAsync("#entries [aria-current] .data, #position", name, page);
        await tab.WaitForAsync("entries.querySelector('[aria-current]').getBoundingClientRect().bottom < innerHeight");
        await tab.ClickAsync("#previous");
        await tab.ShowsAsync("#position", previous);
    }

    [Test]
    public async Task Escape_returns_the_focus_to_the_row_of_the_key()
    {
        await PutAsync("v", $"{Folder}a");
        await PutAsync("v");
        await using var tab = await OpenKeyAsync();
        await tab.ShowsAsync(KeysTab.Names, "a", "k");
        await tab.ClickAsync("#views button", "Hex");
        await tab.PressAsync("Escape");
        await tab.ShowsAsync("#entries :focus .data", "k");
    }

    [Test]
    public async Task The_end_of_a_long_name_is_visible()
    {
        await PutAsync("v", $"{Folder}{new string('n', 200)}-blue");
        await using var tab = await OpenFolderAsync();
        await tab.MentionsAsync(KeysTab.Names, "-blue");
        (await tab.EvaluateAsync<bool>("(it => it.scrollWidth <= it.clientWidth)(entries.querySelector('.data'))"))
            .ShouldBeTrue();
        await tab.FitsPhonesAsync();
    }

    [Test]
    public async Task Spaces_and_the_joiners_of_a_script_are_text()
    {
        const string Scotland = "\U0001F3F4\U000E0067\U000E0062\U000E0073\U000E0063\U000E0074\U000E007F";
        const string Text = $"9\u00a0€ 5\u202f% 山田\u3000葛\U000E0100 می\u200cروم क्\u200dष {Scotland}";
        await PutAsync($"{Text} a\u200cb\U000E0067");
        await using var tab = await OpenKeyAsync();
        await tab.ShowsAsync("#value", $@"{Text} a\xe2\x80\x8cb\xf3\xa0\x81\xa7");
        await tab.ShowsAsync("#value .space", "\u00a0", "\u202f", "\u3000");
        await PutAsync(Text);
        await tab.ShowsAsync("#value", Text);
        await tab.ClickAsync("#edit");
        (await tab.EvaluateAsync<string>("document.activeElement.value")).ShouldBe(Text);
    }
}
