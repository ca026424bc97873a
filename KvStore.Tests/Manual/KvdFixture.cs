using System.Diagnostics;
using System.Text.Json;

namespace KvStore.Tests.Manual;

internal sealed class KvdFixture : IDisposable
{
    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("kvd-");
    private readonly Process _process;

    public KvdFixture(string kvd = "kvd")
    {
        string[] arguments = ["dev", "--listen", "127.0.0.1:0", "--json", "--data-dir", _data.FullName];
        _process = Process.Start(new ProcessStartInfo(kvd, arguments) { RedirectStandardOutput = true })!;
        using var ready = JsonDocument.Parse(_process.StandardOutput.ReadLine() ?? throw new IOException("kvd dev did not start"));
        Connection = string.Join(',', ready.RootElement.GetProperty("endpoints").EnumerateArray());
    }

    public string Connection { get; }

    public void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
        _data.Delete(recursive: true);
    }
}
