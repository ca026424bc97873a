using System.Buffers;
using System.Collections.Concurrent;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Protocol.Links;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Lifecycle;

/// <summary>The cluster knows each node by the address of a router in front of it.</summary>
[TestFixture]
[Slow]
[Parallelizable]
internal sealed class ForwardedPortTests
{
    private string _directory = null!;
    private KvdProcess[] _nodes = null!;
    private PortForwarder[] _routers = [];

    [SetUp]
    public void Start()
    {
        _directory = Directory.CreateTempSubdirectory("kvd-test-").FullName;
        _nodes = [.. Enumerable.Range(1, 3)
            .Select(i => new KvdProcess($"n{i}", _directory, new Dictionary<string, string> { ["KVD_REPLICATION__TIMEOUT"] = "3s" }))];
        KvdProcess.Start(_nodes);
    }

    [TearDown]
    public void Stop()
    {
        foreach (var node in _nodes) node.Dispose();
        foreach (var router in _routers) router.Dispose();
        Directory.Delete(_directory, true);
    }

    /// <summary>The other nodes also reach the inner addresses here, so they would accept a change of address.</summary>
    [Test]
    public void Behind_NAT_without_hairpin_the_nodes_keep_their_addresses_and_are_healthy()
    {
        var hairpins = new ConcurrentDictionary<KvdProcess, int>();
        _routers = [.. _nodes.Select(node => new PortForwarder(node.Endpoint) { Drops = async first => await IsFromOwnHostAsync(node, first) })];
        Form();

        // A node marks its directory when it joins, and again when it has been reached at its address.
        foreach (var node in _nodes)
        {
            using var mark = new OsFileSystem().Open(Path.Combine(node.DataDirectory, NodeLock.FileName), FileOpenMode.ReadWrite);
            mark.Write(0, new byte[8]);
        }

        Eventually.Holds(() => _nodes.All(node => OriginalMark.IsIn(new OsFileSystem(), node.DataDirectory)));
        var status = Eventually.Holds(() => Kvctl.Run(_nodes[0].LocalSocket, "cluster", "status", "--json"), run => run.ExitCode == 0);
        hairpins.Count.ShouldBe(3);
        foreach (var router in _routers) status.Out.ShouldContain(router.Address);
        _nodes.ShouldAllBe(node => !node.Log.Contains("new address", StringComparison.Ordinal));
        Eventually.Holds(() => Kvctl.Run(_nodes[0].LocalSocket, "node", "safe-to-stop", "n2"), run => run.ExitCode == 0);

        // kvctl runs on the first host.
        async Task<bool> IsFromOwnHostAsync(KvdProcess node, byte[] first)
        {
            if (HelloIn(first) is not { } hello) return false;
            if (hello.Name.StartsWith("kvctl", StringComparison.Ordinal)) return node == _nodes[0];
            var (connection, ack) = await Dialler.DialAsync(node.Endpoint, new Hello(), TimeSpan.FromSeconds(20), CancellationToken.None);
            connection.Dispose();
            return hello.Incarnation == ack.Incarnation && hairpins.AddOrUpdate(node, 1, (_, count) => count + 1) > 0;
        }
    }

    [Test]
    public void A_secured_cluster_forms_and_serves_over_round_trips_of_700_ms()
    {
        _routers = [.. _nodes.Select(node => new PortForwarder(node.Endpoint) { RoundTrip = TimeSpan.FromMilliseconds(700) })];
        Form("--secured");
        Eventually.Holds(() => Kvctl.Run(_nodes[0].LocalSocket, "put", "a", "1"), put => put.ExitCode == 0);
        Kvctl.Run(_nodes[0].LocalSocket, "cluster", "status").Out.ShouldNotContain("silent");
    }

    private static Hello? HelloIn(byte[] first)
    {
        var bytes = new ReadOnlySequence<byte>(first);
        if (!FrameReader.TryRead(ref bytes, Limits.HandshakeFrameBytes, out var frame)) return null;
        using var body = FrameBody.Open(frame);
        return Hello.Decode(body.Span);
    }

    private void Form(params string[] options)
    {
        var bootstrapped = KvdCluster.Retry(() => _nodes[0].LocalSocket,
            ["cluster", "init", "--partitions", "16", "--json", "--address", _routers[0].Address, .. options]);
        foreach (var i in (int[])[1, 2])
            KvdCluster.Join(_nodes[i].LocalSocket, bootstrapped.Json.GetProperty("invitation").GetString()!, "--address",
                _routers[i].Address);
    }
}
