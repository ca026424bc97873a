using NUnit.Framework;

namespace KvStore.Tests.Processes.Services;

/// <summary>Runs kvctl against the shared cluster. Each test has a key of its own.</summary>
internal abstract class ServiceFixture
{
    /// <summary>A command that runs until the test types a line, which is its exit status.</summary>
    protected static readonly string[] Obedient = ["--", "sh", "-c", "echo running; read status; exit $status"];

    protected virtual KvdCluster Cluster => SharedCluster.Open;

    protected static string Key => $"{SharedCluster.Prefix}key";

    protected BackgroundProcess Start(params string[] arguments) => BackgroundProcess.Kvctl(Cluster.Endpoints, ["--timeout", "30s", .. arguments]);

    protected ProcessResult Run(params string[] arguments) => Kvctl.Run(Cluster.Endpoints, ["--timeout", "30s", .. arguments]);

    /// <summary>Null if the key has no record.</summary>
    protected string? ValueOf(string key) => Run("get", key, "--quorum") switch
    {
        { ExitCode: 0 } found => found.Out.TrimEnd('\n'),
        { ExitCode: 3 } => null,
        var failed => throw new AssertionException(failed.ToString()),
    };

    protected void WaitForValue(string key, string? value) => Eventually.Holds(() => ValueOf(key), found => found == value);

    protected ProcessResult Shell(string script)
    {
        using var shell = new BackgroundProcess($"KVCTL_ENDPOINTS={Cluster.Endpoints}", $"KEY={Key}", "bash", "-c", script);
        return shell.End();
    }
}
