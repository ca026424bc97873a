using KvStore.Tests.Processes;

namespace KvStore.Tests.Qualification.Hosts;

/// <summary>A node on this machine that listens on the guest's link, and has the guest's configuration.</summary>
internal sealed class GuestPeer(string name, string directory) : IDisposable
{
    private BackgroundProcess? _process;

    public string Endpoint { get; } = $"{Guest.HostAddress}:{KvdBinary.FreePort()}";

    public string LocalSocket => Path.Combine(directory, name, "kvd.sock");

    public void Start(string program)
    {
        _process = new BackgroundProcess(
            $"KVD_CLUSTER__SECRET_FILE={directory}/cluster.secret", program, "run", "--config", $"{directory}/kvd.conf",
            "--name", name, "--data-dir", Path.Combine(directory, name), "--listen", Endpoint,
            "--http", $"127.0.0.1:{KvdBinary.FreePort()}");
        _process.Prints($"node {name} listens on ");
    }

    public void Stop()
    {
        KvdCluster.Retry(() => LocalSocket, "node", "safe-to-stop", name);
        _process!.Signal(BackgroundProcess.SigTerm);
        if (_process.End() is { ExitCode: not 0 } end) throw new InvalidOperationException($"{name} has failed: {end}");
        Kill();
    }

    public void Kill()
    {
        _process?.Dispose();
        _process = null;
    }

    public void Dispose() => Kill();
}
