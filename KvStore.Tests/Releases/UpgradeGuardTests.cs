using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Processes;
using KvStore.Tests.Processes.Tools;
using KvStore.Tests.Protocol.Client;
using KvStore.Tests.Ring;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>This release beside a node below the floor, which a stub plays.</summary>
[Parallelizable]
internal sealed class UpgradeGuardTests
{
    private const string Remedy =
        "Stop all nodes, and then start them with this release. Or upgrade them to 0.7.0 first";

    [TestCase("run")]
    [TestCase("check-config")]
    public async Task Nothing_changes_while_an_old_member_runs(string command)
    {
        await using var old = NodeOf(cluster: 1, level: 6);
        using var directory = DirectoryBeside(old, level: 6);
        var before = directory.Fingerprint();

        var result = Kvd(command, directory);
        (result.ExitCode, result.Error).ShouldBe((70, $"kvd: n2 runs kvd 0.6. {Remedy}. Nothing was changed.\n"));
        directory.Fingerprint().ShouldBe(before);
    }

    [TestCase(1, 7, 2, Description = "the preceding release runs the cluster at a low level")]
    [TestCase(9, 6, 6, Description = "another cluster has the address")]
    [TestCase(1, 6, 7, Description = "the cluster has already refused the member")]
    public async Task The_guard_lets_through(int cluster, byte memberLevel, byte level)
    {
        await using var member = NodeOf(cluster, memberLevel);
        using var directory = DirectoryBeside(member, level);
        Kvd("check-config", directory).ExitCode.ShouldBe(0);
    }

    [Test]
    public async Task A_joining_node_does_not_enter_beside_an_old_member()
    {
        await using var old = NodeOf(cluster: 1, level: 6);
        using var directory = DirectoryBeside(old, level: 6);
        var file = File.ReadAllBytes(directory.PathOf("n1/cluster"));
        await using var inviter = new StubNode(1, request =>
            request.Reply(request.Type + 1, new JoinAnswer { ClusterFile = file }.Encode));
        using var node = new KvdProcess("n4", directory.Root);
        node.Start();
        var proof = Invitation.ProofOf(new byte[ClusterFile.SecretBytes], DateTimeOffset.UtcNow);
        var invitation = $"{JoinRequest.InvitationScheme}{inviter.Address}/{Convert.ToHexStringLower(proof)}";
        using var join = BackgroundProcess.Kvctl(node.LocalSocket, "cluster", "join", invitation);

        await Eventually.HoldsAsync(() => node.Log.Contains($"n2 runs kvd 0.6. {Remedy}"));
        File.Exists(Path.Combine(node.DataDirectory, "cluster")).ShouldBeFalse();
    }

    [Test]
    public async Task A_client_names_the_release_and_the_remedy()
    {
        await using var old = NodeOf(cluster: 1, level: 5);
        var error = Kvctl.Run(old.Address, "get", "key", "--json");
        error.Json.GetProperty("error").GetString().ShouldBe("unsupported_version");
        error.Out.ShouldContain("runs kvd 0.5");
        error.Out.ShouldContain(Remedy);
    }

    private static StubNode NodeOf(int cluster, byte level)
    {
        var ack = new HelloAck { Node = 2, ClusterId = (UInt128)cluster, FeatureLevel = level };
        return new StubNode(2, request => request.Reply(FrameType.HelloAck, ack.Encode)) { HandlesAll = true };
    }

    /// <summary>A recorded directory, in whose cluster only n2 answers.</summary>
    private static Release DirectoryBeside(StubNode n2, byte level)
    {
        var release = new Release("1092bb26");
        var members = Clusters.Of(3).Select(member => member with
        {
            Address = member.Name == "n2" ? n2.Address : $"127.0.0.1:{KvdBinary.FreePort()}",
        });
        var topology = Topology.Form(1, 16, [.. members], level: FeatureLevel.Of(level));
        new ClusterFile(topology, new byte[ClusterFile.SecretBytes]).Write(new OsFileSystem(), release.PathOf("n1"));
        return release;
    }

    private static ProcessResult Kvd(string command, Release release) => StorageCommandTests.Kvd(
        command, "--config", "/dev/null", "--data-dir", release.PathOf("n1"),
        "--listen", $"127.0.0.1:{KvdBinary.FreePort()}", "--http", $"127.0.0.1:{KvdBinary.FreePort()}");
}
