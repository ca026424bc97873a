using System.Collections.Concurrent;
using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Protocol.Client.ClientOutcomeTests;

namespace KvStore.Tests.Protocol.Client;

/// <summary>Where requests go, and how connections come and go under them.</summary>
internal sealed class ClientRoutingTests
{
    private const int Partitions = 16;

    [Test]
    public async Task Writes_go_to_the_primary_of_their_partition()
    {
        var nodes = StubNode.Cluster(3, Partitions, (node, request) =>
            request.Applied(node.Node, partition: KeyPartition.Of(WriteRequestView.Decode(request.Body).First.Key, Partitions)));
        await using var client = await Connect(nodes);
        for (var i = 0; i < 100; i++)
        {
            var key = Encoding.UTF8.GetBytes($"key-{i}");
            (await client.PutAsync(key, key)).Primary.ShouldBe(nodes[KeyPartition.Of(key, Partitions) % 3].Node);
        }

        await Stop(nodes);
    }

    [Test]
    public async Task Local_reads_are_spread_over_the_replicas()
    {
        var nodes = StubNode.Cluster(3, Partitions, (node, request) => request.Found([1], node.Node));
        // Without Pongs no node is nearer than another.
        foreach (var node in nodes) node.Mute = true;
        await using var client = await Connect(nodes);
        for (var i = 0; i < 100; i++) await client.GetAsync(Encoding.UTF8.GetBytes($"key-{i}"));
        nodes.ShouldAllBe(node => node.Requests.Count > 10);
        await Stop(nodes);
    }

    /// <summary>They may be running, on the other side of a mistaken forced recovery.</summary>
    [Test]
    public async Task Lost_members_are_asked_nothing()
    {
        var nodes = StubNode.Cluster(3, Partitions, (node, request) => request.Found([1], node.Node));
        var topology = StubNode.TopologyOf(nodes, Partitions);
        nodes[0].Topology = topology with
        {
            Members = [topology.Members[0], .. topology.Members.Skip(1).Select(member => member with { State = MemberState.Vacant })],
        };
        await using var client = await Connect(nodes[..1]);
        for (var i = 0; i < 20; i++) await client.GetAsync(Encoding.UTF8.GetBytes($"key-{i}"));
        nodes.Select(node => node.Requests.Count).ShouldBe([20, 0, 0]);
        await Stop(nodes);
    }

    [Test]
    public async Task Coordinator_only_sends_everything_to_the_first_endpoint()
    {
        var nodes = StubNode.Cluster(3, Partitions, (node, request) => request.Applied(node.Node));
        await using var client = await Connect(nodes, options => options with { CoordinatorOnly = true });
        client.KnownTopology.ShouldBeNull();
        for (var i = 0; i < 20; i++) await client.PutAsync(Encoding.UTF8.GetBytes($"key-{i}"), default);
        nodes.Select(node => node.Requests.Count).ShouldBe([20, 0, 0]);
        nodes.Sum(node => node.Connections).ShouldBe(1);
        await Stop(nodes);
    }

    [Test]
    public async Task Coordinator_only_keeps_to_the_endpoint_that_answered()
    {
        using var silent = new System.Net.Sockets.TcpListener(System.Net.IPAddress.Loopback, 0);
        silent.Start(); // It accepts connections, but never answers the Hello.
        var nodes = StubNode.Cluster(3, Partitions, (node, request) => request.Applied(node.Node));
        await using var client = await Connect(nodes, options => options with
        {
            CoordinatorOnly = true,
            ConnectTimeout = TimeSpan.FromMilliseconds(500),
            Endpoints = [silent.LocalEndpoint.ToString()!, .. options.Endpoints],
        });
        var start = System.Diagnostics.Stopwatch.StartNew();
        while (start.ElapsedMilliseconds < 200) await client.PutAsync("k"u8.ToArray(), default); // longer than the first endpoint is left alone
        silent.AcceptTcpClient().Dispose();
        silent.Pending().ShouldBeFalse();
        await Stop(nodes);
    }

    /// <param name="refusal">A quarantined node says that it is unavailable.</param>
    [Test]
    public async Task Nodes_without_a_cluster_are_no_reason_not_to_ask_the_others(
        [Values] bool coordinatorOnly, [Values(KvError.NotInitialized, KvError.Unavailable)] KvError refusal)
    {
        var nodes = StubNode.Cluster(3, Partitions, (node, request) => request.Applied(node.Node));
        var outside = Enumerable.Range(7, 3).Select(node => new StubNode((ushort)node, request => request.Refuse(refusal))).ToArray();
        await using var client = await Connect(nodes, options => options with
        {
            CoordinatorOnly = coordinatorOnly,
            Endpoints = [.. outside.Select(node => node.Address), .. options.Endpoints],
        });
        for (var i = 0; i < 20; i++) (await client.PutAsync(Encoding.UTF8.GetBytes($"key-{i}"), default)).Outcome.ShouldBe(Outcome.Applied);
        outside.ShouldAllBe(node => node.Requests.Count <= 1);
        await Stop(nodes);
        KvException failure;
        do failure = await Failure(client.PutAsync("k"u8.ToArray(), default, new WriteOptions(Timeout: TimeSpan.FromMilliseconds(300))));
        while (failure.Code == KvError.ConnectionLost); // sent before the client saw that the connection was closed
        failure.Outcome.ShouldBe(Outcome.NotApplied);
        await Stop(outside);
    }

    [Test]
    public async Task The_client_backs_off_from_a_dead_node_and_uses_it_again_when_it_is_back()
    {
        var nodes = StubNode.Cluster(3, Partitions, (node, request) => request.Found([1], node.Node));
        await using var client = await Connect(nodes);
        var keys = Enumerable.Range(0, 60).Select(i => Encoding.UTF8.GetBytes($"key-{i}")).ToArray();
        foreach (var key in keys) await client.GetAsync(key);
        nodes[1].Kill();
        foreach (var key in keys) (await client.GetAsync(key)).ServedBy.ShouldNotBe((ushort)2);
        nodes[1].Restart();
        await Eventually.HoldsAsync(() => keys.Any(key => client.GetAsync(key).AsTask().GetAwaiter().GetResult().ServedBy == 2));
        await Stop(nodes);
    }

    [Test]
    public async Task A_new_topology_is_fetched_when_the_old_one_fails()
    {
        var nodes = StubNode.Cluster(4, Partitions, (node, request) => request.Applied(node.Node));
        var old = StubNode.TopologyOf(nodes[..3], Partitions);
        foreach (var node in nodes) node.Topology = old;
        await using var client = await Connect(nodes[..2]);
        foreach (var node in nodes) node.Topology = StubNode.TopologyOf([nodes[0], nodes[1], nodes[3]], Partitions, version: 2);
        nodes[2].Kill();
        var seed = 0;
        await Eventually.HoldsAsync(() => client.PutAsync(Encoding.UTF8.GetBytes($"key-{seed++}"), default).AsTask().GetAwaiter().GetResult().Primary == 4,
            Eventually.Promptly);
        client.KnownTopology!.Version.ShouldBe(2UL);
        await Stop(nodes);
    }

    /// <summary>Node 1 ran alone after a mistaken forced recovery, and is now quarantined. The others never had its topology version.</summary>
    [Test]
    public async Task A_client_that_followed_a_lone_node_returns_to_the_others()
    {
        var nodes = StubNode.Cluster(3, Partitions, (node, request) => request.Applied(node.Node));
        foreach (var node in nodes) node.Topology = StubNode.TopologyOf(nodes[..1], Partitions, version: TopologyReply.VersionsPerRescue + 2);
        await using var client = await Connect(nodes);
        client.KnownTopology!.Members.Count.ShouldBe(1);
        foreach (var node in nodes) node.Topology = StubNode.TopologyOf(nodes, Partitions, version: 2);
        nodes[0].Kill();
        await Eventually.HoldsAsync(() => !IsRefused(client) && client.KnownTopology!.Version == 2);
        await Stop(nodes);

        static bool IsRefused(KvClient client)
        {
            try
            {
                client.PutAsync("key"u8.ToArray(), default).AsTask().GetAwaiter().GetResult();
                return false;
            }
            catch (KvException)
            {
                return true;
            }
        }
    }

    [Test]
    public async Task A_session_sends_the_newest_revision_it_has_seen_of_the_partition()
    {
        var written = new WireRevision(3, 50, 9, 1);
        var key = "user/42"u8.ToArray();
        var partition = KeyPartition.Of(key, Partitions);
        var nodes = StubNode.Cluster(3, Partitions, (node, request) =>
        {
            if (request.Type == FrameType.Write) request.Applied(node.Node, written, partition);
            else request.Found([1], node.Node, written with { Index = 60 }, partition);
        });
        await using (var client = await Connect(nodes))
        {
            await client.GetManyAsync([key]);
            await client.PutAsync(key, default);
            await client.GetAsync("{user/42}other"u8.ToArray());
            await client.GetAsync(key, new ReadOptions(AtLeast: new WireRevision(1, 1, 1, 1)));
            await client.GetAsync(key, new ReadOptions(AtLeast: written with { Index = 70 }));
            await client.GetAsync(key, ReadOptions.Quorum);
        }

        var sent = nodes.SelectMany(node => node.Requests).Where(request => request.Type == FrameType.Get).ToDictionary(
            request => request.Id + ((ulong)request.Connection.GetHashCode() << 32), request => GetRequestView.Decode(request.Body).First.AtLeast).Values;
        sent.Order(Comparer<WireRevision>.Create((a, b) => a.Index.CompareTo(b.Index)))
            .ShouldBe([WireRevision.None, WireRevision.None, written with { Index = 60 }, written with { Index = 60 }, written with { Index = 70 }]);
        await Stop(nodes);
    }

    [Test]
    public async Task A_revision_of_one_partition_is_not_asked_of_others()
    {
        var nodes = StubNode.Cluster(3, Partitions, (node, request) => request.Found([1], node.Node, WireRevision.None, 0));
        await using (var client = await Connect(nodes))
        {
            ReadOnlyMemory<byte>[] keys = [.. Enumerable.Range(0, 50).Select(i => (ReadOnlyMemory<byte>)Encoding.UTF8.GetBytes($"key-{i}"))];
            var refused = await Should.ThrowAsync<KvException>(client.GetManyAsync(keys, new ReadOptions(AtLeast: new WireRevision(1, 1, 1, 1))).AsTask());
            refused.Message.ShouldContain("these keys lie in several");
        }

        await Stop(nodes);
    }

    /// <summary>
    /// No other node could answer until that one is back. A caller that needs this write names it (docs/decisions/012-sessions-and-cut-off-nodes.md).
    /// </summary>
    [Test]
    public async Task A_session_does_not_wait_for_a_detached_write()
    {
        var (ordered, detached) = (new WireRevision(3, 50, 9, 1), new WireRevision(0, 0, 99, 1));
        var asked = new ConcurrentQueue<WireRevision>();
        var key = "user/42"u8.ToArray();
        var partition = KeyPartition.Of(key, Partitions);
        var nodes = StubNode.Cluster(3, Partitions, (node, request) =>
        {
            if (request.Type == FrameType.Write)
                request.Applied(node.Node, WriteRequestView.Decode(request.Body).Mode == WriteMode.Fast ? detached : ordered, partition);
            else
            {
                asked.Enqueue(GetRequestView.Decode(request.Body).First.AtLeast);
                request.Found([1], node.Node, detached, partition);
            }
        });
        await using (var client = await Connect(nodes))
        {
            await client.PutAsync(key, default);
            (await client.PutAsync(key, default, WriteOptions.Fast)).Revision.ShouldBe(detached);
            await client.GetAsync(key);
            await client.GetAsync(key);
            await client.GetAsync(key, new ReadOptions(AtLeast: detached));
        }

        asked.ShouldBe([ordered, ordered, detached]);
        await Stop(nodes);
    }

    [Test]
    public async Task Many_keys_are_read_in_order_from_their_nodes_and_fail_one_by_one()
    {
        var nodes = StubNode.Cluster(3, Partitions, (node, request) =>
        {
            var results = new List<ReadResult>();
            foreach (var key in GetRequestView.Decode(request.Body))
                results.Add(new ReadResult { Found = true, Value = key.Key.ToArray(), ServedBy = node.Node, Achieved = ReadConsistency.Quorum });
            if (node.Node == 2) request.Refuse(KvError.DiskFull, Outcome.None);
            else request.Reply(FrameType.GetReply, output => GetReply.Encode(output, results.ToArray()));
        });
        await using var client = await Connect(nodes);
        var keys = Enumerable.Range(0, 50).Select(i => (ReadOnlyMemory<byte>)Encoding.UTF8.GetBytes($"key-{i}")).ToArray();
        var read = await client.GetManyAsync(keys, ReadOptions.Quorum);
        for (var i = 0; i < keys.Length; i++)
        {
            if (KeyPartition.Of(keys[i].Span, Partitions) % 3 == 1) read[i].Error.ShouldBe(KvError.DiskFull);
            else read[i].Value.ToArray().ShouldBe(keys[i].ToArray());
        }

        await Stop(nodes);
    }

    [Test]
    public async Task A_value_that_did_not_fit_is_requested_alone([Values(KvError.TooLarge, KvError.Overloaded)] KvError error)
    {
        var nodes = StubNode.Cluster(3, Partitions, (node, request) =>
        {
            var view = GetRequestView.Decode(request.Body);
            if (view.Count == 1) request.Found("alone"u8.ToArray(), node.Node);
            else request.Reply(FrameType.GetReply,
                output => GetReply.Encode(
                output, [new ReadResult { Found = true, Value = "first"u8.ToArray() }, new ReadResult { Found = false, Error = error }]));
        });
        await using var client = await Connect(nodes);
        var read = await client.GetManyAsync(["{a}1"u8.ToArray(), "{a}2"u8.ToArray()]);
        read.Select(result => Encoding.UTF8.GetString(result.Value.Span)).ShouldBe(["first", "alone"]);
        await Stop(nodes);
    }

    [Test]
    public async Task A_node_that_refuses_the_handshake_because_it_is_stopping_is_passed_over()
    {
        var nodes = StubNode.Cluster(3, Partitions, (node, request) => request.Applied(node.Node));
        nodes[1].RefuseHandshake = KvError.ShuttingDown;
        await using var client = await Connect(nodes);
        for (var i = 0; i < 20; i++) (await client.PutAsync(Encoding.UTF8.GetBytes($"key-{i}"), default)).Primary.ShouldNotBe((ushort)2);
        await Stop(nodes);
    }

    [Test]
    public async Task An_answer_from_a_node_that_is_no_replica_shows_that_the_topology_is_old()
    {
        var nodes = StubNode.Cluster(4, Partitions, (_, request) => request.Found([1], 4));
        foreach (var node in nodes) node.Topology = StubNode.TopologyOf(nodes[..3], Partitions);
        await using var client = await Connect(nodes[..3]);
        foreach (var node in nodes) node.Topology = StubNode.TopologyOf(nodes, Partitions, version: 2);
        await client.GetAsync("k"u8.ToArray());
        await Eventually.HoldsAsync(() => client.KnownTopology!.Version == 2, Eventually.Promptly);
        await Stop(nodes);
    }

    [Test]
    public async Task Pages_of_a_scan_follow_the_cursor()
    {
        var nodes = StubNode.Cluster(3, Partitions, (_, request) =>
        {
            var scan = ScanRequest.Decode(request.Body);
            var page = scan.Cursor.IsEmpty ? 0 : scan.Cursor.Span[0];
            request.Reply(FrameType.ScanReply, output => ScanReply.Encode(output, new ScanPage
            {
                Records = [new ScanRecord(new[] { (byte)(page + 1) }, default, default, null)],
                More = page < 3,
                Cursor = page < 3 ? new[] { (byte)(page + 1) } : default,
            }));
        });
        await using var client = await Connect(nodes);
        var keys = new List<byte>();
        await foreach (var page in client.ScanAsync(new ScanRequest())) keys.Add(page.Records[0].Key.Span[0]);
        keys.ShouldBe([1, 2, 3, 4]);
        await Stop(nodes);
    }

    [Test]
    public async Task Before_there_is_a_cluster_a_client_connects_and_can_ask_for_one()
    {
        await using var node = new StubNode(0, request =>
        {
            if (request.Type == FrameType.Init) request.Reply(FrameType.InitReply, new InitReply { Size = 3 }.Encode);
            else if (request.Type == FrameType.Status) request.Reply(FrameType.StatusReply, new StatusReply { State = NodeState.NotInitialized }.Encode);
            else request.Refuse(KvError.NotInitialized, request.Type == FrameType.Write ? Outcome.NotApplied : Outcome.None, retryable: false);
        });
        await using var client = await Connect([node]);
        client.KnownTopology.ShouldBeNull();
        (await Failure(client.PutAsync("k"u8.ToArray(), default))).Code.ShouldBe(KvError.NotInitialized);
        (await client.Admin.StatusAsync(node.Address)).State.ShouldBe(NodeState.NotInitialized);
        (await client.Admin.InitAsync(new InitRequest())).Size.ShouldBe((ushort)3);
    }

    [TestCase(KvError.WrongCluster)]
    [TestCase(KvError.UnsupportedVersion)]
    public async Task A_refused_handshake_is_reported_as_what_it_is(KvError code)
    {
        await using var node = new StubNode(1, _ => { }) { RefuseHandshake = code };
        (await Should.ThrowAsync<KvException>(Connect([node], options => options with { ClusterId = 5, Name = "test" }))).Code.ShouldBe(code);
        node.LastHello!.ClusterId.ShouldBe((UInt128)5);
        node.LastHello.Name.ShouldBe("test");
    }

    [Test]
    public async Task A_silent_connection_is_pinged_and_closed()
    {
        var nodes = StubNode.Cluster(3, Partitions, (node, request) => request.Applied(node.Node));
        await using var client = await Connect(nodes[..1], options => options with { CoordinatorOnly = true, PingInterval = TimeSpan.FromMilliseconds(90) });
        nodes[0].Handler = _ => { };
        nodes[0].Mute = true;
        var failure = await Failure(client.PutAsync("k"u8.ToArray(), default));
        (failure.Code, failure.Outcome).ShouldBe((KvError.ConnectionLost, Outcome.Unknown));
        failure.Message.ShouldContain("Ping");
        await Stop(nodes);
    }

    [Test]
    public async Task A_node_that_has_gone_silent_is_passed_by_while_its_connection_is_open()
    {
        var nodes = StubNode.Cluster(3, Partitions, (node, request) => request.Applied(node.Node));
        await using var client = await Connect(nodes, options => options with { Timeout = TimeSpan.FromSeconds(30) });
        var key = Enumerable.Range(0, 100).Select(i => Encoding.UTF8.GetBytes($"key-{i}")).First(k => KeyPartition.Of(k, Partitions) % 3 == 1);
        (await client.PutAsync(key, default)).Primary.ShouldBe(nodes[1].Node);
        (nodes[1].Handler, nodes[1].Mute) = (_ => { }, true);
        var lost = client.PutAsync(key, default).AsTask();
        await Eventually.HoldsAsync(() => client.PutAsync(key, default, new WriteOptions(Timeout: TimeSpan.FromMilliseconds(50)))
            .AsTask().ContinueWith(put => put.IsCompletedSuccessfully).Result, Eventually.Promptly);
        lost.IsCompleted.ShouldBeFalse("the connection is as it was");
        await Stop(nodes);
    }

    [Test]
    public async Task A_read_does_not_wait_for_a_node_that_has_gone_silent()
    {
        var nodes = StubNode.Cluster(3, Partitions, (node, request) => request.Found([1], node.Node));

        // A silent connection would be closed after a third of the interval.
        await using var client = await Connect(nodes, options => options with { Timeout = TimeSpan.FromSeconds(30), PingInterval = TimeSpan.FromMinutes(5) });
        var key = Enumerable.Range(0, 100).Select(i => Encoding.UTF8.GetBytes($"key-{i}")).First(k => KeyPartition.Of(k, Partitions) % 3 == 1);
        (await client.GetAsync(key)).ServedBy.ShouldBe(nodes[1].Node);
        (nodes[1].Handler, nodes[1].Mute) = (_ => { }, true);
        (await client.GetAsync(key)).ServedBy.ShouldNotBe(nodes[1].Node);
        nodes[1].Connections.ShouldBe(1, "the connection is as it was");
        await Stop(nodes);
    }

    [Test]
    public async Task An_answered_Ping_keeps_an_idle_connection()
    {
        var nodes = StubNode.Cluster(3, Partitions, (node, request) => request.Applied(node.Node));
        await using var client = await Connect(nodes[..1], options => options with { CoordinatorOnly = true, PingInterval = TimeSpan.FromMilliseconds(30) });
        await Eventually.HoldsAsync(() => nodes[0].Pings >= 4);
        await client.PutAsync("k"u8.ToArray(), default);
        nodes[0].Connections.ShouldBe(1);
        await Stop(nodes);
    }

    [TestCase("nohost")]
    [TestCase("host:0")]
    [TestCase("host:70000")]
    [TestCase("::1:7400")]
    [TestCase(":7400")]
    public async Task An_endpoint_that_is_none_is_refused(string endpoint) =>
        (await Should.ThrowAsync<KvException>(KvClient.ConnectAsync(new KvClientOptions { Endpoints = [endpoint] }))).Code.ShouldBe(KvError.InvalidRequest);

    [Test]
    public async Task Replies_in_any_order_find_their_requests()
    {
        var waiting = new ConcurrentQueue<StubRequest>();
        var nodes = StubNode.Cluster(3, Partitions, (node, request) =>
        {
            waiting.Enqueue(request);
            if (waiting.Count % 50 != 0) return;
            foreach (var one in waiting.Reverse()) one.Found(GetRequestView.Decode(one.Body).First.Key.ToArray(), node.Node);
            waiting.Clear();
        });
        await using var client = await Connect(nodes, options => options with { CoordinatorOnly = true });
        var keys = Enumerable.Range(0, 50).Select(i => Encoding.UTF8.GetBytes($"key-{i}")).ToArray();
        var reads = keys.Select(key => client.GetAsync(key).AsTask()).ToArray();
        var results = await Task.WhenAll(reads);
        for (var i = 0; i < keys.Length; i++) results[i].Value.ToArray().ShouldBe(keys[i]);
        await Stop(nodes);
    }

    [TestCase(false)]
    [TestCase(true)]
    public async Task Many_callers_share_few_connections(bool inline)
    {
        var nodes = StubNode.Cluster(3, Partitions, (node, request) =>
        {
            if (request.Type == FrameType.Write) request.Applied(node.Node);
            else request.Found(GetRequestView.Decode(request.Body).First.Key.ToArray(), node.Node);
        });
        await using (var client = await Connect(nodes, options => options with { InlineCompletions = inline }))
        {
            await Task.WhenAll(Enumerable.Range(0, 64).Select(worker => Task.Run(async () =>
            {
                for (var i = 0; i < 50; i++)
                {
                    var key = Encoding.UTF8.GetBytes($"key-{worker}-{i}");
                    if (i % 2 == 0) (await client.PutAsync(key, new byte[i * 40])).Outcome.ShouldBe(Outcome.Applied);
                    else (await client.GetAsync(key)).Value.ToArray().ShouldBe(key);
                }
            })));
        }

        nodes.Sum(node => node.Requests.Count).ShouldBe(64 * 50);
        nodes.ShouldAllBe(node => node.Connections <= 1);
        await Stop(nodes);
    }

    [Test]
    public async Task Requests_beyond_the_window_wait_and_a_late_one_is_not_applied()
    {
        var nodes = StubNode.Cluster(3, Partitions, (_, _) => { });
        await using var client = await Connect(nodes, options => options with { CoordinatorOnly = true });
        var held = Enumerable.Range(0, Limits.PendingRequests).Select(i => client.PutAsync(BitConverter.GetBytes(i), default).AsTask()).ToArray();
        await Eventually.HoldsAsync(() => nodes[0].Requests.Count == Limits.PendingRequests);
        var failure = await Failure(client.PutAsync("late"u8.ToArray(), default, new WriteOptions(Timeout: TimeSpan.FromMilliseconds(100))));
        (failure.Code, failure.Outcome).ShouldBe((KvError.DeadlineExceeded, Outcome.NotApplied));
        foreach (var request in nodes[0].Requests) request.Applied(1);
        await Task.WhenAll(held);
        nodes[0].Requests.Count.ShouldBe(Limits.PendingRequests);
        await Stop(nodes);
    }
}
