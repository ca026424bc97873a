using System.Net;
using System.Text.Json;

namespace KvStore.Tests.Processes;

/// <summary>A real Prometheus on a loopback port, with its data in a temporary directory.</summary>
internal sealed class PrometheusServer : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kvd-prometheus-").FullName;
    private readonly int _port = KvdBinary.FreePort();
    private readonly BackgroundProcess _process;

    public PrometheusServer(string configurationFile) => _process = new BackgroundProcess(
        "prometheus",
        $"--config.file={configurationFile}", $"--storage.tsdb.path={_directory}", $"--web.listen-address=127.0.0.1:{_port}", "--log.level=error");

    /// <summary>Returns the data of an answer of its API. While Prometheus starts, the result is empty.</summary>
    public JsonElement Ask(string question)
    {
        using var http = new HttpClient();
        try
        {
            using var response = http.Send(new HttpRequestMessage(HttpMethod.Get, new Uri($"http://127.0.0.1:{_port}/api/v1/{question}")));
            using var answer = JsonDocument.Parse(response.EnsureSuccessStatusCode().Content.ReadAsStream());
            return answer.RootElement.GetProperty("data").Clone();
        }
        catch (HttpRequestException starting) when (starting.StatusCode is null or HttpStatusCode.ServiceUnavailable)
        {
            return JsonElement.Parse("""{"result":[]}""");
        }
    }

    public void Dispose()
    {
        _process.Dispose();
        Directory.Delete(_directory, recursive: true);
    }
}
