using System.Net;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.Daemon.Config;
using KvStore.Protocol.Links;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Diagnostics;

/// <summary>
/// Sends an export to the collector, and repeats it after the failures that the OTLP specification calls retryable,
/// until the caller cancels. The SDK's own retries are experimental, and end with the timeout of the first attempt.
/// </summary>
internal sealed class CollectorHandler(HttpMessageHandler transport, ILogger log) : DelegatingHandler(transport)
{
    private const string AuthoritiesVariable = "OTEL_EXPORTER_OTLP_CERTIFICATE";

    /// <summary>The authorities of Debian's and of Red Hat's family.</summary>
    private static readonly string[] s_bundles =
        ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt"];

    private static readonly TimeSpan s_attemptTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_firstPause = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromSeconds(5);

    /// <summary>Returns the transport. For TLS it loads authorities, because kvd starts without any.</summary>
    /// <exception cref="ConfigException">A file of certificates is unusable.</exception>
    public static SocketsHttpHandler TransportTo(Uri endpoint, Func<string, string?> environment)
    {
        if (endpoint.Scheme != Uri.UriSchemeHttps) return new SocketsHttpHandler();
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        try
        {
            if ((Given(AuthoritiesVariable) ?? s_bundles.FirstOrDefault(File.Exists)) is { } authorities)
                policy.CustomTrustStore.ImportFromPemFile(authorities);
            var own = Given("OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE") is { } file
                ? LoadChain(file, Given("OTEL_EXPORTER_OTLP_CLIENT_KEY"))
                : null;
            return new() { SslOptions = { CertificateChainPolicy = policy, ClientCertificateContext = own } };
        }
        catch (Exception failure)
            when (failure is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException)
        {
            throw new ConfigException($"a certificate in OTEL_EXPORTER_OTLP_* is unusable: {failure.Message}");
        }

        string? Given(string variable) => environment(variable) is { Length: > 0 } value ? value : null;
    }

    protected override HttpResponseMessage Send(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        var backoff = new Backoff(s_firstPause, s_longestPause);
        for (var isFirst = true; ; isFirst = false)
        {
            var (response, cause) = Attempt(request, cancellationToken);
            if (response is not null && !IsRetryable(response.StatusCode))
            {
                if (response.IsSuccessStatusCode) return response;
                log.LogWarning(
                    "the trace collector has refused an export with {Status}: check tracing.otlp_endpoint, "
                    + "and the headers and the certificate in OTEL_EXPORTER_OTLP_*", cause);
                return response;
            }

            var pause = PauseAfter(response, backoff.Next());
            response?.Dispose();
            if (isFirst)
            {
                log.LogWarning(
                    "the trace export to {Collector} is delayed, and drops spans when its queue is full: {Cause}",
                    request.RequestUri!.GetLeftPart(UriPartial.Path), cause);
            }

            Task.Delay(pause, cancellationToken).GetAwaiter().GetResult();
        }
    }

    private (HttpResponseMessage? Response, string Cause) Attempt(HttpRequestMessage request, CancellationToken end)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(end);
        limit.CancelAfter(s_attemptTimeout);
        try
        {
            var response = base.Send(request, limit.Token);
            return (response, $"status {(int)response.StatusCode}");
        }
        catch (HttpRequestException failure)
        {
            return (null, failure.GetBaseException().Message);
        }
        catch (OperationCanceledException) when (!end.IsCancellationRequested)
        {
            return (null, "no answer");
        }
    }

    /// <summary>A collector knows only the root, so the node must also send the intermediates in its file.</summary>
    private static SslStreamCertificateContext LoadChain(string file, string? keyFile)
    {
        var chain = new X509Certificate2Collection();
        chain.ImportFromPemFile(file);
        return SslStreamCertificateContext.Create(
            X509Certificate2.CreateFromPemFile(file, keyFile), chain, offline: true);
    }

    private static bool IsRetryable(HttpStatusCode status) => (int)status is 429 or 502 or 503 or 504;

    /// <summary>The jitter keeps the nodes from returning to the collector together.</summary>
    private static TimeSpan PauseAfter(HttpResponseMessage? response, TimeSpan backoff)
    {
        var header = response?.Headers.RetryAfter;
        var asked = header?.Delta ?? header?.Date - DateTimeOffset.UtcNow ?? TimeSpan.Zero;
        var own = TimeSpan.FromMilliseconds(Backoff.WithJitterMs(backoff));
        return asked > own ? Min(asked, TraceExport.RetryTime) : own;
    }

    private static TimeSpan Min(TimeSpan one, TimeSpan other) => one < other ? one : other;
}
