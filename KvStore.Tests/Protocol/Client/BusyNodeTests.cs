using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Client;

/// <summary>How a client spares the nodes of a large fleet, and gets past their handshakes.</summary>
internal sealed class BusyNodeTests
{
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(30);

    [TestCase(3, false)]
    [TestCase(5, true)]
    public async Task A_handshake_that_the_node_closes_is_repeated(int closes, bool signalsOnce)
    {
        var (nodes, closed) = (StubNode.Cluster(3, 16, (_, _) => { }), 0);
        nodes[0].AnswersHandshake = connection =>
        {
            if (closed == closes) return true;
            closed++;
            return Close(connection, signalsOnce && closed == 2);
        };
        await using (var client = await KvClient.ConnectAsync(OptionsOf(nodes[0], s_patience)))
            (client.HasOpenConnection, closed).ShouldBe((true, closes));
        await ClientOutcomeTests.Stop(nodes);
    }

    [Test]
    public async Task A_backoff_ends_early_only_if_no_other_node_is_connected([Values] bool isConnected)
    {
        var nodes = StubNode.Cluster(3, 16, (_, _) => { });
        nodes[0].AnswersHandshake = connection => Close(connection, signals: true);
        using (var pool = new ChannelPool(OptionsOf(nodes[0], s_patience) with { ConnectTimeout = s_patience }))
        {
            var busy = pool.Get(nodes[0].Address);
            while (busy.BackoffMs < 2_500)
            {
                busy.EndBackoff();
                await busy.ConnectAsync(Deadline.After(s_patience), default);
                if (isConnected) await pool.Get(nodes[1].Address).ConnectAsync(Deadline.After(s_patience), default);
            }

            pool.EndBackoffIfDisconnected();
            busy.IsUsable.ShouldBe(!isConnected);
        }

        await ClientOutcomeTests.Stop(nodes);
    }

    [Test]
    public async Task Connecting_to_a_busy_node_ends_at_the_timeout()
    {
        await using var node = new StubNode(1, _ => { });
        node.AnswersHandshake = connection => Close(connection, signals: true);
        var connecting = KvClient.ConnectAsync(OptionsOf(node, TimeSpan.FromSeconds(0.5)));
        (await Should.ThrowAsync<KvException>(connecting.WaitAsync(s_patience))).Code.ShouldBe(KvError.Unreachable);
    }

    [Test]
    public async Task Connecting_does_not_wait_for_the_timeout_where_no_node_is([Values] bool hasProxy)
    {
        await using var node = new StubNode(1, _ => { });
        node.AnswersHandshake = connection => Close(connection, signals: false);
        if (!hasProxy) node.Kill();
        var connecting = KvClient.ConnectAsync(OptionsOf(node, TimeSpan.FromHours(1)));
        (await Should.ThrowAsync<KvException>(connecting.WaitAsync(s_patience))).Code.ShouldBe(KvError.Unreachable);
    }

    [Test]
    public async Task Another_node_forwards_a_poll_until_its_member_has_finished_the_handshake()
    {
        var nodes = StubNode.Cluster(3, 16, (_, request) => request.Refuse(KvError.InvalidRequest, retryable: false));
        var options = OptionsOf(nodes[0], s_patience) with { ConnectTimeout = TimeSpan.FromHours(1) };
        await using (var client = await KvClient.ConnectAsync(options))
        {
            await PollAsync(client);
            (nodes[0].Requests.Count, nodes[1].Requests.Count).ShouldBe((0, 1));
            nodes[1].AnswersHandshake = _ => false;
            nodes[1].DropConnections();

            // The first poll may still take the connection that was closed.
            await PollAsync(client);
            await PollAsync(client);
            nodes[0].Requests.ShouldNotBeEmpty();
        }

        await ClientOutcomeTests.Stop(nodes);

        static Task PollAsync(KvClient client)
        {
            ChangesRequest poll =
                new() { Node = 2, Prefix = default, Watcher = 1, PartitionCount = 16, Positions = [] };
            return Should.ThrowAsync<KvException>(client.PollAsync(poll).AsTask().WaitAsync(s_patience / 2));
        }
    }

    [Test]
    public async Task A_scan_with_a_hash_tag_goes_to_its_primary()
    {
        var nodes = StubNode.Cluster(3, 16, (_, request) =>
            request.Reply(FrameType.ScanReply, output => ScanReply.Encode(output, new ScanPage { Records = [] })));
        await using (var client = await ClientOutcomeTests.Connect(nodes))
        {
            var prefix = Encoding.UTF8.GetBytes("{shop}/");
            for (var i = 0; i < 6; i++) await client.ScanPageAsync(new ScanRequest { Prefix = prefix });
            nodes[KeyPartition.Of(prefix, 16) % 3].Requests.Count.ShouldBe(6);
        }

        await ClientOutcomeTests.Stop(nodes);
    }

    private static bool Close(StubConnection connection, bool signals)
    {
        if (signals) connection.SendRaw(BusyNodeException.Signal);
        connection.Close();
        return false;
    }

    private static KvClientOptions OptionsOf(StubNode node, TimeSpan timeout) =>
        new() { Endpoints = [node.Address], Timeout = timeout, ConnectionsPerNode = 1 };
}
