using System.Diagnostics;
using NUnit.Framework;

namespace KvStore.Tests.Processes;

/// <summary>A headless browser, which the tests of a fixture share, because it takes seconds to start.</summary>
internal sealed class Chromium : IDisposable
{
    private const string Program = "/usr/bin/chromium";

    private readonly string _profile;
    private readonly Process _process;
    private readonly HttpClient _devTools;

    /// <summary>Skips the test if no browser is installed.</summary>
    public Chromium(params string[] options)
    {
        if (!File.Exists(Program)) Assert.Ignore("chromium is not installed");
        _profile = Directory.CreateTempSubdirectory("kvd-browser-").FullName;

        // Chromium's sandbox refuses to run as root. The browser reads only our own pages here.
        _process = Process.Start(new ProcessStartInfo(
            Program,
            [
                "--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--disable-background-networking", "--no-proxy-server",
                "--remote-debugging-port=0", $"--user-data-dir={_profile}", .. options, "about:blank",
            ])
        { RedirectStandardOutput = true, RedirectStandardError = true })!;
        AppDomain.CurrentDomain.ProcessExit += OnExit;
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
        var portFile = Path.Combine(_profile, "DevToolsActivePort");
        Eventually.Holds(() => File.Exists(portFile) && File.ReadAllLines(portFile).Length > 1);
        _devTools = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = new Uri($"http://127.0.0.1:{File.ReadAllLines(portFile)[0]}") };
    }

    /// <summary>Opens a page in a new tab of 1,280 pixels.</summary>
    public Task<BrowserTab> OpenAsync(string address) => BrowserTab.OpenAsync(_devTools, address);

    public void Dispose()
    {
        AppDomain.CurrentDomain.ProcessExit -= OnExit;
        _devTools.Dispose();
        _process.Kill(entireProcessTree: true);
        _process.WaitForExit(TimeSpan.FromSeconds(30));
        _process.Dispose();
        Eventually.Holds(TryDeleteProfile);
    }

    /// <summary>A child of the browser may still write a file while it ends.</summary>
    private bool TryDeleteProfile()
    {
        try
        {
            Directory.Delete(_profile, recursive: true);
            return true;
        }
        catch (IOException)
        {
            return false;
        }
    }

    /// <summary>An interrupted test run disposes of nothing.</summary>
    private void OnExit(object? sender, EventArgs arguments) => _process.Kill(entireProcessTree: true);
}
