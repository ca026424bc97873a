using System.Net.WebSockets;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Shouldly;

namespace KvStore.Tests.Processes;

/// <summary>
/// A tab of <see cref="Chromium"/>, driven by real mouse and keyboard events through the DevTools protocol. Its disposal fails the test if a script has
/// thrown, or if the page has violated its Content-Security-Policy.
/// </summary>
internal sealed class BrowserTab : IAsyncDisposable
{
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(60);

    private static readonly Dictionary<string, int> s_keyCodes = new()
    {
        ["Tab"] = 9,
        ["Enter"] = 13,
        ["Escape"] = 27,
        ["End"] = 35,
        ["Home"] = 36,
        ["ArrowLeft"] = 37,
        ["ArrowDown"] = 40,
        ["/"] = 191,
    };

    private readonly ClientWebSocket _socket = new();
    private readonly List<string> _faults = [];
    private readonly HttpClient _devTools;
    private readonly string _id;
    private int _lastCall;

    private BrowserTab(HttpClient devTools, string id) => (_devTools, _id) = (devTools, id);

    public static async Task<BrowserTab> OpenAsync(HttpClient devTools, string address)
    {
        using var created = await devTools.PutAsync(new Uri("/json/new", UriKind.Relative), null);
        var target = JsonNode.Parse(await created.Content.ReadAsStringAsync())!;
        var tab = new BrowserTab(devTools, (string)target["id"]!);
        tab._socket.Options.Proxy = null;
        await tab._socket.ConnectAsync(new Uri((string)target["webSocketDebuggerUrl"]!), default);
        await tab.CallAsync("Runtime.enable", []);
        await tab.CallAsync("Log.enable", []);
        await tab.CallAsync("Emulation.setFocusEmulationEnabled", new() { ["enabled"] = true });
        await tab.ResizeAsync(1280);
        await tab.CallAsync("Page.navigate", new() { ["url"] = address });
        await tab.WaitForAsync("location.href !== 'about:blank' && document.readyState === 'complete'");
        return tab;
    }

    /// <summary>Returns text as a literal of JavaScript.</summary>
    public static string Quote(string text) => JsonValue.Create(text).ToJsonString();

    public Task ResizeAsync(int width) =>
        CallAsync("Emulation.setDeviceMetricsOverride", new() { ["width"] = width, ["height"] = 900, ["deviceScaleFactor"] = 1, ["mobile"] = false });

    public async Task<T> EvaluateAsync<T>(string expression)
    {
        var reply = await CallAsync("Runtime.evaluate", new() { ["expression"] = expression, ["returnByValue"] = true, ["awaitPromise"] = true });
        if (reply["exceptionDetails"] is { } thrown) throw new InvalidOperationException($"{expression}: {thrown}");
        return reply["result"]!["value"].Deserialize<T>()!;
    }

    public Task WaitForAsync(string condition) => WaitAsync(() => EvaluateAsync<bool>($"Boolean({condition})"), condition);

    /// <summary>Returns the text of each visible element that the selector matches.</summary>
    public Task<string[]> TextsAsync(string selector) => EvaluateAsync<string[]>($"{Visible(selector)}.map(element => element.textContent)");

    /// <summary>Waits until the visible elements that the selector matches have exactly these texts.</summary>
    public Task ShowsAsync(string selector, params string[] texts) =>
        WaitAsync(async () => (await TextsAsync(selector)).SequenceEqual(texts), $"{selector} shows {string.Join(", ", texts)}");

    /// <summary>Waits until a visible element that the selector matches contains the text.</summary>
    public Task MentionsAsync(string selector, string text) => WaitAsync(
        async () => (await TextsAsync(selector)).Any(shown => shown.Contains(text, StringComparison.Ordinal)), $"{selector} mentions {text}");

    /// <summary>Clicks the first visible and enabled element that the selector matches and that contains the text, as soon as there is one.</summary>
    /// <remarks>The page may move or replace the element before the mouse arrives. The page does not get such a click, and this method repeats it.</remarks>
    public Task ClickAsync(string selector, string text = "")
    {
        var locate = $$"""
            (element => {
              if (!element) return null;
              const click = window.pendingClick = new AbortController();
              const intercept = event => {
                if (element.contains(event.target)) return event.type === 'click' && click.abort('hit');
                event.preventDefault();
                event.stopImmediatePropagation();
              };
              for (const type of ['mousedown', 'mouseup', 'click']) addEventListener(type, intercept, { capture: true, signal: click.signal });
              element.scrollIntoView({ block: 'nearest' });
              const box = element.getClientRects()[0];
              return [box.x + box.width / 2, box.y + box.height / 2];
            })({{Visible(selector)}}.find(element => !element.disabled && element.textContent.includes({{Quote(text)}})))
            """;
        return WaitAsync(TryClickAsync, $"{selector} can be clicked");

        async Task<bool> TryClickAsync()
        {
            if (await EvaluateAsync<double[]?>(locate) is not [var x, var y]) return false;
            foreach (var type in (string[])["mousePressed", "mouseReleased"])
                await CallAsync("Input.dispatchMouseEvent", new() { ["type"] = type, ["x"] = x, ["y"] = y, ["button"] = "left", ["clickCount"] = 1 });
            return await EvaluateAsync<bool>("pendingClick.abort(), pendingClick.signal.reason === 'hit'");
        }
    }

    /// <summary>Inserts text at the caret.</summary>
    public Task TypeAsync(string text) => CallAsync("Input.insertText", new() { ["text"] = text });

    /// <summary>Replaces the content of a field.</summary>
    public async Task FillAsync(string selector, string text)
    {
        await ClickAsync(selector);
        await EvaluateAsync<object>("document.activeElement.select()");
        await TypeAsync(text);
    }

    public async Task PressAsync(string key, bool withControl = false)
    {
        foreach (var type in (string[])["keyDown", "keyUp"])
        {
            JsonObject press = new() { ["type"] = type, ["key"] = key, ["windowsVirtualKeyCode"] = s_keyCodes[key], ["modifiers"] = withControl ? 2 : 0 };
            if (key == "Enter" && !withControl) press["text"] = "\r";
            await CallAsync("Input.dispatchKeyEvent", press);
        }
    }

    /// <summary>Checks that the page does not scroll sideways on small phones.</summary>
    public async Task FitsPhonesAsync()
    {
        foreach (var width in (int[])[320, 390])
        {
            await ResizeAsync(width);
            (await EvaluateAsync<int>("document.documentElement.scrollWidth - document.documentElement.clientWidth")).ShouldBe(0, $"at {width} pixels");
        }
    }

    public async ValueTask DisposeAsync()
    {
        // The reply comes after the events that are still in flight.
        await EvaluateAsync<int>("0");
        _socket.Dispose();
        await _devTools.GetStringAsync(new Uri($"/json/close/{_id}", UriKind.Relative));
        _faults.ShouldBeEmpty();
    }

    private static string Visible(string selector) => $"[...document.querySelectorAll({Quote(selector)})].filter(element => element.checkVisibility())";

    private async Task WaitAsync(Func<Task<bool>> condition, string what)
    {
        try
        {
            await Eventually.HoldsAsync(condition, what: what);
        }
        catch (TimeoutException timeout)
        {
            throw new TimeoutException($"{timeout.Message}\nThe page shows:\n{await EvaluateAsync<string>("document.body.innerText.slice(0, 2000)")}");
        }
    }

    private async Task<JsonNode> CallAsync(string method, JsonObject parameters)
    {
        using var timeout = new CancellationTokenSource(s_patience);
        var call = new JsonObject { ["id"] = ++_lastCall, ["method"] = method, ["params"] = parameters };
        await _socket.SendAsync(Encoding.UTF8.GetBytes(call.ToJsonString()), WebSocketMessageType.Text, true, timeout.Token);
        while (true)
        {
            var message = await ReceiveAsync(timeout.Token);
            if ((int?)message["id"] == _lastCall) return message["result"] ?? throw new InvalidOperationException($"{method}: {message["error"]}");

            // The log also has an entry for each refused request, which tests provoke.
            if ((string?)message["method"] == "Runtime.exceptionThrown" || (string?)message["params"]?["entry"]?["source"] == "security")
                _faults.Add(message["params"]!.ToJsonString());
        }
    }

    private async Task<JsonNode> ReceiveAsync(CancellationToken timeout)
    {
        using var message = new MemoryStream();
        var buffer = new byte[16 << 10];
        WebSocketReceiveResult part;
        do
        {
            part = await _socket.ReceiveAsync(buffer, timeout);
            message.Write(buffer, 0, part.Count);
        }
        while (!part.EndOfMessage);
        return JsonNode.Parse(message.ToArray())!;
    }
}
