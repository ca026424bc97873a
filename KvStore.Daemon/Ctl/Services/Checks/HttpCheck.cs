using System.Text;
using System.Text.RegularExpressions;
using KvStore.Daemon.Input;

namespace KvStore.Daemon.Ctl.Services.Checks;

/// <summary>A health check that is a URL with the program's variables.</summary>
internal static partial class HttpCheck
{
    public const string Example = "'http://localhost:$PORT/health'";

    public static bool Takes(string check) => check.StartsWith("http://", StringComparison.OrdinalIgnoreCase)
        || check.StartsWith("https://", StringComparison.OrdinalIgnoreCase);

    /// <summary>An empty port is what a shell leaves of $PORT, and would silently mean port 80.</summary>
    /// <exception cref="UsageException">No values of the variables make it a URL.</exception>
    public static string Validated(string url) =>
        Uri.TryCreate(Variable().Replace(url, "1"), UriKind.Absolute, out _) && !url.Split('/')[2].EndsWith(':')
            ? url
            : throw new UsageException(
                $"--check is no valid URL. Write it as {Example}, in single quotes, and with $$PORT in a unit file");

    /// <returns>How it has failed, or null, and details that stay on this host.</returns>
    public static async Task<(string? Failure, string Errors)> RunAsync(
        string url, List<byte[]> environment, TimeSpan timeout, CancellationToken cancellation)
    {
        var values = environment.Select(variable => Encoding.UTF8.GetString(variable).Split('=', 2))
            .ToLookup(pair => pair[0], pair => pair[^1]);
        if (Variable().Matches(url).FirstOrDefault(use => !values.Contains(use.Groups["name"].Value)) is { } unset)
            return ($"the check lacks the variable {unset.Groups["name"].Value}", "");
        var address = Variable().Replace(url, use => values[use.Groups["name"].Value].First());
        if (!Uri.TryCreate(address, UriKind.Absolute, out var uri)) return ("the check has no valid URL", "");

        // A redirect says nothing about the health route, and a kept connection nothing about the listener.
        using var client = new HttpClient(new SocketsHttpHandler { AllowAutoRedirect = false, UseProxy = false });
        client.Timeout = timeout;
        try
        {
            using var response = await client.GetAsync(uri, HttpCompletionOption.ResponseHeadersRead, cancellation);
            return (response.IsSuccessStatusCode ? null : $"the check got status {(int)response.StatusCode}", "");
        }
        catch (HttpRequestException failure)
        {
            return ("the check got no answer", failure.GetBaseException().Message);
        }
        catch (OperationCanceledException)
        {
            return (HealthCheck.TimedOut, "");
        }
    }

    [GeneratedRegex(@"\$(?<name>[A-Za-z_]\w*)|\$\{(?<name>\w+)\}")]
    private static partial Regex Variable();
}
