using KvStore.Daemon.Listeners.Http;

namespace KvStore.Daemon.Hosting;

/// <summary>The status page: one self-contained HTML file, which polls <see cref="DataPath"/>.</summary>
internal static class StatusPage
{
    public const string DataPath = "/status.json";

    private static readonly Lazy<byte[]> s_html = new(Read);

    public static HttpResponse Html => new(200, "text/html; charset=utf-8", s_html.Value);

    private static byte[] Read()
    {
        using var resource = typeof(StatusPage).Assembly.GetManifestResourceStream("StatusPage.html")!;
        var bytes = new byte[resource.Length];
        resource.ReadExactly(bytes);
        return bytes;
    }
}
