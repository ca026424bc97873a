using NUnit.Framework;

namespace KvStore.Tests.Processes.Etcd;

/// <summary>One member of the etcd in PATH, on loopback ports, with its data in a temporary directory.</summary>
internal sealed class RealEtcd : IDisposable
{
    private readonly string _directory;
    private readonly BackgroundProcess _process;

    public RealEtcd()
    {
        if (!File.Exists("/usr/bin/etcd")) Assert.Ignore("etcd is not installed");
        _directory = Directory.CreateTempSubdirectory("kvd-etcd-").FullName;
        var peer = $"http://127.0.0.1:{KvdBinary.FreePort()}";
        _process = new BackgroundProcess(
            "etcd", "--data-dir", _directory, "--listen-client-urls", Url, "--advertise-client-urls", Url, "--listen-peer-urls", peer,
            "--initial-advertise-peer-urls", peer, "--initial-cluster", $"default={peer}").Prints("ready to serve client requests");
    }

    public string Url { get; } = $"http://127.0.0.1:{KvdBinary.FreePort()}";

    public void Dispose()
    {
        _process.Dispose();
        Directory.Delete(_directory, recursive: true);
    }
}
