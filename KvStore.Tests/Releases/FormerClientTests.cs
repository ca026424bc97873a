using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Processes;
using KvStore.Tests.Protocol.Client;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>Code as it was written for the client of commit f1293fbd.</summary>
[NonParallelizable]
public sealed class FormerClientTests
{
    [Test]
    public void Members_with_another_type_compile_as_before()
    {
        var member = new TopologyMember(1, "n1", "a:1", "", 1, WireMemberState.Active, Liveness.Up);
        WireMemberState state = member.State;
        (state == WireMemberState.Active && member.State is WireMemberState.Active and not WireMemberState.Joining).ShouldBeTrue();
        (member with { State = state }).ShouldBe(member);

        ConnectionLane lane = new Hello { Lane = ConnectionLane.Log }.Lane;
        (lane == ConnectionLane.Log).ShouldBeTrue();

        byte[] bytes = [1, 2, 3];
        ReadOnlyMemory<byte> id = new WriteOptions(WriteMode.Strong, RequestId: bytes).RequestId;
        (WriteOptions.Strong with { RequestId = id }).RequestId.ToArray().ShouldBe(bytes);
    }

    [Test]
    public void A_check_gives_code_and_message()
    {
        new ScanRequest().Check(out var message).ShouldBe(KvError.None);
        message.ShouldBeEmpty();
        new ScanRequest { LimitRecords = 0 }.Check(out message).ShouldBe(KvError.InvalidRequest);
        message.ShouldContain("at least 1");
    }

    [Test]
    public async Task The_hint_epoch_rises_when_a_primary_changes()
    {
        await using var node = new StubNode(1, _ => { });
        node.Topology = StubNode.TopologyOf([node], 16);
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [node.Address] });
        var first = (await client.TopologyAsync()).HintEpoch;
        (await client.TopologyAsync()).HintEpoch.ShouldBe(first);
        node.Topology = node.Topology with { Leaders = new ushort[16] };
        (await client.TopologyAsync()).HintEpoch.ShouldBeGreaterThan(first);
    }

    [Test]
    public async Task It_forms_a_cluster_and_reads_the_status_of_its_nodes()
    {
        var directory = Directory.CreateTempSubdirectory("kvd-test-");
        KvdProcess[] nodes = [.. Enumerable.Range(1, 3).Select(i => new KvdProcess($"n{i}", directory.FullName))];
        try
        {
            KvdProcess.Start(nodes);
            await FormAndAskAsync([.. nodes.Select(node => node.Endpoint)]);
        }
        finally
        {
            foreach (var node in nodes) node.Dispose();
            directory.Delete(recursive: true);
        }
    }

    private static async Task FormAndAskAsync(string[] endpoints)
    {
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = endpoints, Timeout = TimeSpan.FromSeconds(60) });
        var request = new InitRequest { ClusterId = 77, Partitions = Limits.MinPartitions, Members = endpoints };
        (await client.InitAsync(request with { Abort = true })).State.ShouldBe(InitState.Aborted);
        await Eventually.HoldsAsync(async () => (await client.InitAsync(request, endpoints[1])).State == InitState.Committed);
        var reply = await client.InitAsync(request);
        (reply.ClusterId, reply.Partitions).ShouldBe((request.ClusterId, request.Partitions));
        reply.Members.Select(member => member.Address).ShouldBe(endpoints);
        await Eventually.HoldsAsync(async () =>
        {
            var all = await Task.WhenAll(endpoints.Select(endpoint => client.StatusAsync(endpoint).AsTask()));
            return all.SelectMany(status => status.Leads).Order().SequenceEqual(Enumerable.Range(0, Limits.MinPartitions).Select(i => (ushort)i))
                && all.Any(status => status.LagMs > 0);
        });
    }
}
