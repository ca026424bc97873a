using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Daemon.Commands;
using KvStore.Daemon.Ctl;
using KvStore.Protocol.Links;
using KvStore.Tests.Processes;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Commands;

public sealed class DevCommandTests
{
    [Test]
    public void A_busy_port_is_answered_with_an_option_that_dev_has()
    {
        using var busy = new TcpListener(IPAddress.Loopback, 0);
        busy.Start();
        var listen = $"127.0.0.1:{((IPEndPoint)busy.LocalEndpoint).Port - 1}";
        using var dev = Process.Start(new ProcessStartInfo(KvdBinary.Path, ["dev", "--listen", listen]) { RedirectStandardError = true })!;
        var error = dev.StandardError.ReadToEnd();
        dev.WaitForExit();
        dev.ExitCode.ShouldBe(DaemonCommands.ExitIo);
        error.ShouldContain("another process listens there");
        error.ShouldContain("--listen sets the address of the first node");
        error.ShouldNotContain("--http");
    }

    /// <summary>The others would be in no cluster, or without a part of the data.</summary>
    [TestCase(3, true)]
    [TestCase(4, false)]
    public void A_cluster_is_started_again_with_all_of_its_nodes_and_no_others(int nodes, bool isTheSame)
    {
        var directory = Directory.CreateTempSubdirectory("kvd-test-").FullName;
        try
        {
            var configs = Enumerable.Range(0, nodes).Select(i => DevCommand.ConfigOf(directory, i, new HostPort("127.0.0.1", 7400))).ToList();
            Should.NotThrow(() => DevCommand.RequireMembers(directory, configs));
            var members = Enumerable.Range(1, 3).Select(i => SimCluster.Member(i) with { Name = $"n{i}" }).ToList();
            Directory.CreateDirectory(configs[0].DataDirectory);
            new ClusterFile(Topology.Form(1, 16, members), new byte[ClusterFile.SecretBytes]).Write(new OsFileSystem(), configs[0].DataDirectory);
            if (isTheSame) Should.NotThrow(() => DevCommand.RequireMembers(directory, configs));
            else Should.Throw<UsageException>(() => DevCommand.RequireMembers(directory, configs))
                .Message.ShouldStartWith($"--nodes {nodes}: the cluster in {directory} consists of n1, n2, n3");
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }
}
