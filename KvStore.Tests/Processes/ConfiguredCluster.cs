using KvStore.Daemon.Config;
using Shouldly;

namespace KvStore.Tests.Processes;

/// <summary>Processes on this host that have the same section [cluster]. The first three are listed. None is started.</summary>
internal sealed class ConfiguredCluster : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kvd-test-").FullName;

    public ConfiguredCluster(int nodes = 3)
    {
        Nodes = [.. Enumerable.Range(1, nodes).Select(i => new KvdProcess($"n{i}", _directory, Variables))];
        Variables[Settings.Members.EnvironmentVariable] = string.Join(", ", Nodes.Take(3).Select(node => node.Endpoint));
        Variables[Settings.SecretFile.EnvironmentVariable] = SecretPath = NewSecret("cluster.secret");
        Variables[Settings.Partitions.EnvironmentVariable] = "16";
        Variables[Settings.WalSegment.EnvironmentVariable] = "4MiB";
    }

    public List<KvdProcess> Nodes { get; }

    /// <summary>The environment of the processes that start from now on.</summary>
    public Dictionary<string, string> Variables { get; } = [];

    public string SecretPath { get; }

    public string PathOf(string file) => Path.Combine(_directory, file);

    /// <summary>Saves the output of `kvctl cluster new-secret`, and returns the path.</summary>
    public string NewSecret(string file)
    {
        File.WriteAllText(PathOf(file), Done("cluster", "new-secret").Out);
        File.SetUnixFileMode(PathOf(file), UnixFileMode.UserRead | UnixFileMode.UserWrite);
        return PathOf(file);
    }

    /// <summary>Starts the listed nodes, and waits until the cluster is healthy.</summary>
    public ConfiguredCluster Start()
    {
        foreach (var node in Nodes.Take(3)) node.Start();
        Done("cluster", "status", "--wait", "90s");
        return this;
    }

    /// <summary>Kills the listed nodes, and deletes their data.</summary>
    public void Destroy()
    {
        foreach (var node in Nodes.Take(3)) node.Kill();
        foreach (var node in Nodes.Take(3)) Directory.Delete(node.DataDirectory, recursive: true);
    }

    /// <summary>Runs kvctl as root on the first host would.</summary>
    public CtlResult Operate(params string[] words) => Kvctl.Run(Nodes[0].LocalSocket, words);

    /// <summary>The same for a command that must succeed.</summary>
    public CtlResult Done(params string[] words)
    {
        var result = Operate(words);
        result.ExitCode.ShouldBe(0, $"{result}\n{KvdProcess.DescribeAll()}");
        return result;
    }

    public void Dispose()
    {
        foreach (var node in Nodes) node.Dispose();
        Directory.Delete(_directory, true);
    }
}
