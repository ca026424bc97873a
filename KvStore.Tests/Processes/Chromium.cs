using System.Diagnostics;
using System.Net;
using System.Text.RegularExpressions;
using NUnit.Framework;

namespace KvStore.Tests.Processes;

/// <summary>A headless browser.</summary>
internal static partial class Chromium
{
    // Scripts see this much virtual time pass. The browser does not really wait.
    private const int BelievedMs = 9_000;

    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(2);

    /// <summary>Returns the page as HTML, after its scripts have run for a few seconds. Skips the test if no browser is installed.</summary>
    public static string Read(string address)
    {
        if (!File.Exists("/usr/bin/chromium")) Assert.Ignore("chromium is not installed");
        var profile = Directory.CreateTempSubdirectory("kvd-browser-").FullName;
        try
        {
            // Chromium's sandbox refuses to run as root. The browser reads only our own pages here.
            using var browser = Process.Start(new ProcessStartInfo(
                "/usr/bin/chromium",
                ["--headless=new", "--no-sandbox", "--disable-gpu", $"--user-data-dir={profile}", $"--virtual-time-budget={BelievedMs}", "--dump-dom", address])
            { RedirectStandardOutput = true, RedirectStandardError = true })!;
            var errors = browser.StandardError.ReadToEndAsync();
            var page = browser.StandardOutput.ReadToEndAsync();
            if (page.Wait(s_timeout)) return page.Result;
            browser.Kill(entireProcessTree: true);
            throw new TimeoutException($"the browser has not read {address} within {s_timeout.TotalMinutes} min: {errors.Result}");
        }
        finally
        {
            Directory.Delete(profile, recursive: true);
        }
    }

    /// <summary>Returns the visible text of the first element with this name.</summary>
    public static string TextOf(string page, string element) =>
        Plain(Regex.Match(page, $"<{element}[^>]*>(.*?)</{element}>", RegexOptions.Singleline).Groups[1].Value);

    /// <summary>Removes the markup. A command, which has its own element on a page, gets the quotation marks that it has in a terminal.</summary>
    public static string Plain(string html) => WebUtility.HtmlDecode(Tag().Replace(Code().Replace(html, "'$1'"), ""));

    [GeneratedRegex("<code>([^<]*)</code>")]
    private static partial Regex Code();

    [GeneratedRegex("<[^>]+>")]
    private static partial Regex Tag();
}
