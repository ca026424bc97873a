using KvStore.Daemon.Listeners.Http;

namespace KvStore.Daemon.Hosting;

/// <summary>The files of the web page in the folder Page. The status tab polls <see cref="DataPath"/>, and the keys tab uses the HTTP API.</summary>
internal static class StatusPage
{
    public const string DataPath = "/status.json";

    private const string Folder = "/page/";
    private const string Index = $"{Folder}index.html";

    /// <summary>The files by path. They hold no data of the cluster, so they need no token.</summary>
    public static IReadOnlyDictionary<string, Func<HttpResponse>> Files { get; } = typeof(StatusPage).Assembly.GetManifestResourceNames()
        .Where(name => name.StartsWith(Folder, StringComparison.Ordinal))
        .ToDictionary(name => name == Index ? "/" : name, Loader);

    private static Func<HttpResponse> Loader(string name)
    {
        var response = new Lazy<HttpResponse>(() => new HttpResponse(200, ContentTypeOf(name), Read(name)));
        return () => response.Value;
    }

    private static string ContentTypeOf(string name) => Path.GetExtension(name) switch
    {
        ".html" => "text/html; charset=utf-8",
        ".css" => "text/css; charset=utf-8",
        ".js" => "text/javascript; charset=utf-8",
        _ => throw new InvalidOperationException($"{name} has no content type"),
    };

    private static byte[] Read(string name)
    {
        using var resource = typeof(StatusPage).Assembly.GetManifestResourceStream(name)!;
        var bytes = new byte[resource.Length];
        resource.ReadExactly(bytes);
        return bytes;
    }
}
