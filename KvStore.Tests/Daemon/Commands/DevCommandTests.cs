using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Daemon.Commands;
using KvStore.Daemon.Input;
using KvStore.Protocol.Links;
using KvStore.Tests.Processes;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Commands;

internal sealed class DevCommandTests
{
    [Test]
    [Slow]
    public void A_busy_port_is_answered_with_an_option_that_dev_has()
    {
        using var busy = new TcpListener(IPAddress.Loopback, 0);
        busy.Start();
        var listen = $"127.0.0.1:{((IPEndPoint)busy.LocalEndpoint).Port - 1}";
        var (code, _, error) = new ProcessRunner(KvdBinary.Path, "dev", "--listen", listen).Run();
        code.ShouldBe(DaemonCommands.ExitIo);
        error.ShouldContain("another process listens there");
        error.ShouldContain("--listen sets the address of the first node");
        error.ShouldNotContain("--http");
    }

    [TestCase("0.0.0.0:0", "local only")]
    [TestCase("127.0.0.1:", "not HOST:PORT")]
    [TestCase("127.0.0.1:65513", "ports up to 65536")]
    public void A_wrong_address_is_refused(string listen, string reason) =>
        Should.Throw<UsageException>(() => DevPorts.FirstOf(listen, 3)).Message.ShouldContain(reason);

    [Test]
    public void The_ports_follow_from_the_first()
    {
        using var ports = new DevPorts(DevPorts.FirstOf("[::1]:7400", 3));
        ports.Of(2, known: "[::1]:1").ShouldBe((new HostPort("::1", 7420), new HostPort("::1", 7421), new HostPort("::1", 7422)));
    }

    [Test]
    [Slow]
    public async Task A_fixture_gets_free_ports_in_one_line_and_finds_its_data_again()
    {
        var directory = Directory.CreateTempSubdirectory("kvd-test-").FullName;
        try
        {
            await RunFixtureAsync(directory, ready => Kvctl.Run(ready.GetProperty("endpoints")[0].GetString()!, "put", "k", "v").ExitCode.ShouldBe(0));
            await RunFixtureAsync(directory, ready =>
            {
                Kvctl.Run(ready.GetProperty("sockets")[2].GetString()!, "get", "k", "--quorum").Out.ShouldStartWith("v");
                ready.GetProperty("api").EnumerateArray().Select(url => new Uri(url.GetString()!).Port).Distinct().Count().ShouldBe(3);
            });
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    /// <summary>The others would be in no cluster, or without a part of the data.</summary>
    [TestCase(3, true)]
    [TestCase(4, false)]
    public void A_cluster_is_started_again_with_all_of_its_nodes_and_no_others(int nodes, bool isTheSame)
    {
        var directory = Directory.CreateTempSubdirectory("kvd-test-").FullName;
        try
        {
            DevCommand.MembersIn(directory, nodes).ShouldBeEmpty();
            var members = Enumerable.Range(1, 3).Select(i => SimCluster.Member(i) with { Name = $"n{i}" }).ToList();
            var first = Directory.CreateDirectory(Path.Combine(directory, "n1")).FullName;
            new ClusterFile(Topology.Form(1, 16, members), new byte[ClusterFile.SecretBytes]).Write(new OsFileSystem(), first);
            if (isTheSame) DevCommand.MembersIn(directory, nodes).Count.ShouldBe(nodes);
            else Should.Throw<UsageException>(() => DevCommand.MembersIn(directory, nodes))
                .Message.ShouldStartWith($"--nodes {nodes}: the cluster in {directory} consists of n1, n2, n3");
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    private static async Task RunFixtureAsync(string directory, Action<JsonElement> use)
    {
        using var dev = new BackgroundProcess(KvdBinary.Path, "dev", "--listen", "127.0.0.1:0", "--json", "--data-dir", directory);
        await Eventually.HoldsAsync(() => dev.Out.EndsWith('\n') || !dev.IsRunning);
        var ready = dev.Out;
        use(JsonElement.Parse(ready));
        dev.Signal(BackgroundProcess.SigTerm);
        var end = dev.End();
        (end.ExitCode, end.Out).ShouldBe((0, ready), end.Error);
    }
}
