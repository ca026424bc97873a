using KvStore.Daemon.Commands;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Lifecycle;

/// <summary>`apt upgrade` on all hosts at the same time: the nodes restart one after the other, and clients notice nothing.</summary>
[TestFixture]
[Slow]
[Parallelizable]
[RunsFirst]
internal sealed class ReplacedProgramTests
{
    /// <summary>No process listens on this socket. But the variable tells a node that systemd will restart it.</summary>
    private static readonly Dictionary<string, string> s_service = new() { ["NOTIFY_SOCKET"] = "@kvd-test-unbound" };

    [Test]
    public async Task Nodes_restart_one_by_one_when_all_programs_are_replaced_at_once()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover with { Variables = s_service });
        foreach (var node in cluster.Nodes)
        {
            node.Stop().ShouldBe(0);
            node.Program = Install(node);
            node.Start();
        }

        cluster.WaitUntilWritable();
        await using var load = await SteadyLoad.StartAsync(cluster, isLight: true);
        load.Advance(100);
        foreach (var node in cluster.Nodes) Install(node);
        foreach (var node in cluster.Nodes)
        {
            Eventually.Holds(() => !node.IsRunning);
            node.ExitCode.ShouldBe(DaemonCommands.ExitReplaced, node.Log);
            cluster.Nodes.Count(other => other.IsRunning).ShouldBe(2, "one at a time, in the order of their numbers");
            node.Start(); // systemd would do this.
            load.Advance(100);
        }
    }

    /// <summary>Replaces the node's program by a rename, as dpkg does.</summary>
    private static string Install(KvdProcess node)
    {
        var directory = Directory.CreateDirectory($"{node.DataDirectory}-program").FullName;
        var program = Path.Combine(directory, "kvd");
        File.Copy(KvdBinary.Path, $"{program}.new");
        File.Move($"{program}.new", program, overwrite: true);

        // A kvd that is not native has its code in other files.
        foreach (var file in Directory.EnumerateFiles(Path.GetDirectoryName(KvdBinary.Path)!))
            if (Path.Combine(directory, Path.GetFileName(file)) is var link && !File.Exists(link)) File.CreateSymbolicLink(link, file);
        return program;
    }
}
