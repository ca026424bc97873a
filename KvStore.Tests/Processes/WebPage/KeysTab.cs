namespace KvStore.Tests.Processes.WebPage;

/// <summary>Steps that tests of the keys tab share.</summary>
internal static class KeysTab
{
    public const string Names = "#entries .data";

    /// <param name="parameter">Of the address: key or prefix.</param>
    public static Task<BrowserTab> OpenAsync(this Chromium browser, KvdProcess node, string parameter, string name) =>
        browser.OpenAsync($"http://127.0.0.1:{node.ApiPort}/#keys?{parameter}={Uri.EscapeDataString(name)}");

    public static async Task EditAsync(this BrowserTab tab, string value)
    {
        await tab.ClickAsync("#edit");
        await tab.FillAsync("#editor-value", value);
    }

    public static async Task CreateAsync(this BrowserTab tab, string key, string value)
    {
        await tab.ClickAsync("#create");
        await tab.FillAsync("#editor-key", key);
        await tab.FillAsync("#editor-value", value);
        await tab.ClickAsync("#save");
    }

    public static async Task DiscardAsync(this BrowserTab tab)
    {
        await tab.EvaluateAsync<bool>("(window.confirm = () => true)()");
        await tab.ClickAsync("#cancel");
    }

    /// <summary>Gives the editor a file, as its button "Use a file" does.</summary>
    public static async Task UseFileAsync(this BrowserTab tab, string text, int times = 1)
    {
        await tab.EvaluateAsync<bool>($$"""
            {
              const chosen = new DataTransfer();
              chosen.items.add(new File([{{BrowserTab.Quote(text)}}.repeat({{times}})], 'chosen'));
              file.files = chosen.files;
              file.dispatchEvent(new Event('change'));
            }
            """);
        await tab.MentionsAsync("#editor-file", "chosen");
    }

    /// <summary>The node gets the page's next write, but the page does not get the answer.</summary>
    public static Task LoseNextAnswerAsync(this BrowserTab tab) => tab.EvaluateAsync<object>("""
        {
          const real = fetch;
          window.fetch = async (url, options) => {
            if (!options.method) return real(url, options);
            window.fetch = real;
            await real(url, options);
            throw new TypeError('lost');
          };
          null
        }
        """);

    /// <summary>Returns all text of the page, also that of hidden elements.</summary>
    public static Task<string> AllTextAsync(this BrowserTab tab) =>
        tab.EvaluateAsync<string>("document.body.textContent");
}
