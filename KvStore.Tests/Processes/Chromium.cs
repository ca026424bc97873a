using System.Diagnostics;
using System.Net;
using System.Text.RegularExpressions;
using NUnit.Framework;

namespace KvStore.Tests.Processes;

/// <summary>A browser without a window.</summary>
internal static partial class Chromium
{
    // Scripts believe that so much time passes. The browser does not wait for it.
    private const int BelievedMs = 9_000;

    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(2);

    /// <summary>The page as it is after a few seconds, scripts included, as HTML. Leaves out the test if there is no browser.</summary>
    public static string Read(string address)
    {
        if (!File.Exists("/usr/bin/chromium")) Assert.Ignore("chromium is not installed");
        var profile = Directory.CreateTempSubdirectory("kvd-browser-").FullName;
        try
        {
            // Its sandbox refuses root. What it reads here is ours.
            using var browser = Process.Start(new ProcessStartInfo(
                "/usr/bin/chromium", ["--headless=new", "--no-sandbox", "--disable-gpu", $"--user-data-dir={profile}", $"--virtual-time-budget={BelievedMs}", "--dump-dom", address])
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

    /// <summary>What a reader sees of the first element with this name.</summary>
    public static string TextOf(string page, string element) => Plain(Regex.Match(page, $"<{element}[^>]*>(.*?)</{element}>", RegexOptions.Singleline).Groups[1].Value);

    /// <summary>A command is between quotation marks in a terminal, and in an element of its own on a page.</summary>
    public static string Plain(string html) => WebUtility.HtmlDecode(Tag().Replace(Code().Replace(html, "'$1'"), ""));

    [GeneratedRegex("<code>([^<]*)</code>")]
    private static partial Regex Code();

    [GeneratedRegex("<[^>]+>")]
    private static partial Regex Tag();
}
