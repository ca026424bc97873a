using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Ring;

internal sealed class ChangeTests
{
    private const int Partitions = 64;
    private static readonly ClusterView AllIsWell = new() { NowMs = 1_000 };

    [Test]
    public void A_node_joins_and_gets_its_share()
    {
        var three = Form(3);
        var joined = Change.Apply(three, new ChangeRequest.Join(NewNode("n4") with { Zone = "b", Weight = 2 }), AllIsWell);
        joined.Topology.Version.ShouldBe(2UL);
        joined.Topology.Members[3].ShouldBe(new ClusterMember
        {
            Id = new NodeId(4),
            Name = "n4",
            Address = "n4:7400",
            Incarnation = 4_000,
            Zone = "b",
            Weight = 2,
        });
        var share = joined.Topology.Wanted.ReplicasOn(new NodeId(4));
        share.ShouldBeInRange(Partitions / 2, Partitions);
        joined.Replicas.ShouldBe(share, "nothing else moves");
        joined.Reply(three, AllIsWell with { ReplicaBytes = 3 << 20 }, moveRate: 1 << 20).Seconds.ShouldBe(2 + (3U * (uint)share));
        joined.Operation.ShouldBe(new ClusterOperation { Id = 2, Kind = OperationKind.Join, StartedMs = 1_000, Node = 4, Name = "n4", Replicas = (uint)share });
        joined.Topology.Operations.ShouldBe([joined.Operation!]);

        // The answer was lost, and it asks again.
        var again = Change.Apply(joined.Topology, new ChangeRequest.Join(NewNode("n4")), AllIsWell);
        again.ShouldBe(new ChangeResult(joined.Topology, joined.Operation));
    }

    [Test]
    public void A_node_leaves_and_is_removed_when_it_holds_nothing()
    {
        var four = Form(4);
        var leaving = Change.Apply(four, new ChangeRequest.Leave("n2"), AllIsWell);
        leaving.Topology.Members[1].State.ShouldBe(MemberState.Leaving);
        leaving.Topology.Wanted.ReplicasOn(new NodeId(2)).ShouldBe(0);
        leaving.Replicas.ShouldBe(four.Wanted.ReplicasOn(new NodeId(2)));
        Change.Apply(leaving.Topology, new ChangeRequest.Leave("n2"), AllIsWell).ShouldBe(new ChangeResult(leaving.Topology, leaving.Operation));

        // The data is on its way; then it is there, but the node has not deleted its copy; then it has.
        Change.Finish(leaving.Topology, Moving(four)).ShouldBeSameAs(leaving.Topology);
        Change.Finish(leaving.Topology, AllIsWell).ShouldBeSameAs(leaving.Topology);
        var ended = Change.Finish(leaving.Topology, AllIsWell with { NowMs = 5_000, Empty = [new NodeId(2)] });
        ended.Members.Select(member => member.Name).ShouldBe(["n1", "n3", "n4"]);
        ended.Operations.ShouldBe([leaving.Operation! with { Result = OperationResult.Done, EndedMs = 5_000 }]);
        Change.Finish(ended, AllIsWell).ShouldBeSameAs(ended);

        // The answer was lost, and the operator repeats the command.
        Change.Apply(ended, new ChangeRequest.Leave("n2"), AllIsWell).ShouldBe(new ChangeResult(ended, ended.Operations[0]));

        // A dead node need not say that it holds nothing.
        ended.Former.ShouldBeEmpty("it has said that it holds nothing");
        Change.Finish(leaving.Topology, AllIsWell with { Down = [new NodeId(2)] }).Members.Length.ShouldBe(3);

        // It was told at 1,000 ms. If it fell silent later, it may have the last fast writes.
        var sight = AllIsWell with { NowMs = 100_000, Down = [new NodeId(2)], TimeoutMs = 90_000 };
        foreach (var (silentMs, isGone) in (ReadOnlySpan<(ulong, bool)>)[(500, false), (89_999, false), (90_000, true), (99_000, true)])
            Change.Finish(leaving.Topology, sight with { SilentMs = new Dictionary<NodeId, ulong> { [new NodeId(2)] = silentMs } })
                .Members.Length.ShouldBe(isGone ? 3 : 4, $"{silentMs}");
    }

    /// <summary>With dead_node_timeout=0, only the operator can end the operation.</summary>
    [Test]
    public void A_repeated_command_does_not_wait_for_a_node_that_fell_silent()
    {
        var leaving = Change.Apply(Form(4), new ChangeRequest.Leave("n2"), AllIsWell);
        var sight =
            AllIsWell with
            {
                NowMs = 100_000,
                Down = [new NodeId(2)],
                SilentMs = new Dictionary<NodeId, ulong> { [new NodeId(2)] = 500 },
                TimeoutMs = ulong.MaxValue
            };
        Change.Finish(leaving.Topology, sight).ShouldBeSameAs(leaving.Topology);
        var again = Change.Apply(leaving.Topology, new ChangeRequest.Leave("n2"), sight);
        again.Operation.ShouldBe(leaving.Operation! with { StartedMs = 100_000 });
        Change.Apply(again.Topology, new ChangeRequest.Leave("n2"), sight).ShouldBe(new ChangeResult(again.Topology, again.Operation), "once is enough");
        Change.Finish(again.Topology, sight).ShouldSatisfyAllConditions(
            done => done.Members.Length.ShouldBe(3), done => done.Operations.Single().Result.ShouldBe(OperationResult.Done));
    }

    /// <summary>It may have fast writes that no other node has, and deleted records wait for them.</summary>
    [Test]
    public void A_node_that_is_removed_while_unreachable_is_remembered()
    {
        var four = Form(4);
        var isAway =
            AllIsWell with
            {
                NowMs = 100_000,
                Down = [new NodeId(2)],
                SilentMs = new Dictionary<NodeId, ulong> { [new NodeId(2)] = 90_000 },
                TombstoneMs = 200_000
            };
        var retired = Change.Finish(Change.Apply(four, new ChangeRequest.Retire("n2"), isAway).Topology, isAway);
        retired.Former.ShouldBe([new FormerMember(2, "n2", 10_000)]);
        var rejoined = Change.Apply(retired, new ChangeRequest.Replace("n3", new NewMember("n3", "10.0.0.3:7400", 77)), isAway with { Down = [] }).Topology;
        rejoined.Former.ShouldBe([.. retired.Former, new FormerMember(3, "n3", 100_000)]);

        // It hands its writes over, or an operator declares that it never returns.
        Change.Apply(rejoined, new ChangeRequest.Forget(3), isAway).Topology.Former.ShouldBe(retired.Former);
        Change.Apply(rejoined, new ChangeRequest.Forget(9), isAway).Topology.ShouldBeSameAs(rejoined);
        Refused(rejoined, new ChangeRequest.Forget(1), isAway).ShouldBe("n1 is a member, and only removed nodes can be forgotten");

        Change.Finish(retired, isAway with { NowMs = 209_999 }).ShouldBeSameAs(retired);
        Change.Finish(retired, isAway with { NowMs = 210_000 }).Former.ShouldBeEmpty();
    }

    [Test]
    public void A_replacement_takes_the_replicas_of_the_old_node()
    {
        var four = Form(4);
        var replaced = Change.Apply(four, new ChangeRequest.Replace("n3", NewNode("n5")), AllIsWell);
        replaced.Topology.Wanted.Nodes.ToArray().ShouldBe(four.Wanted.Nodes.ToArray().Select(node => node.Value == 3 ? new NodeId(5) : node));
        replaced.Topology.Find(new NodeId(3))!.State.ShouldBe(MemberState.Leaving);
        replaced.Operation!.Title.ShouldBe("n5 replaces n3");
        var ended = Change.Finish(replaced.Topology, AllIsWell with { Empty = [new NodeId(3)] });
        ended.Operations[0].Result.ShouldBe(OperationResult.Done);
        Change.Apply(ended, new ChangeRequest.Replace("n3", NewNode("n6")) { IsPlan = true }, AllIsWell)
            .ShouldBe(new ChangeResult(ended, ended.Operations[0]), "it is done already");
    }

    /// <summary>Another new node never came, so the partitions that wait for it are not where they should be.</summary>
    [Test]
    public void An_operation_does_not_wait_for_nodes_that_it_is_not_about()
    {
        var five = Change.Apply(Form(4), new ChangeRequest.Join(NewNode("n5")), AllIsWell).Topology;
        var six = Change.Apply(five, new ChangeRequest.Join(NewNode("n6")), AllIsWell).Topology;
        var topology = Change.Apply(six, new ChangeRequest.Leave("n1"), AllIsWell).Topology;
        Change.Finish(topology, Without(topology, 5, 6)).ShouldBeSameAs(topology);
        Change.Finish(topology, Without(topology, 6) with { Empty = [new NodeId(1)], Unreported = new HashSet<PartitionId> { new(0) } })
            .Members.Length.ShouldBe(6, "partition 0 may still need n1");

        var ended = Change.Finish(topology, Without(topology, 6) with { Empty = [new NodeId(1)] });
        Told(ended).ShouldBe("n2 Active, n3 Active, n4 Active, n5 Active, n6 Active");
        ended.Operations.Select(operation => operation.Result).ShouldBe([OperationResult.Done, OperationResult.Open, OperationResult.Done]);
        Change.Finish(ended, AllIsWell).Operations.ShouldAllBe(operation => !operation.IsOpen);
    }

    /// <summary>Some of its replicas have moved to other nodes already. The new node takes the rest, and then its share.</summary>
    [Test]
    public void A_node_that_leaves_is_replaced_where_it_still_is()
    {
        var four = Form(4);
        var leaving = Change.Apply(four, new ChangeRequest.Leave("n3"), AllIsWell).Topology;
        var half = Moving(four, from: Partitions / 2);
        var replaced = Change.Apply(leaving, new ChangeRequest.Replace("n3", NewNode("n5")), half);
        for (ushort i = 0; i < Partitions; i++)
        {
            var (before, now, then) = (NodesOf(four, i), NodesOf(leaving, i), NodesOf(replaced.Topology, i));
            if (i < Partitions / 2 || !before.Contains(new NodeId(3))) then.Except([new NodeId(5)]).ShouldBeSubsetOf(now);
            else then.ShouldBe([.. before.Where(node => node.Value != 3), new NodeId(5)], ignoreOrder: true);
        }

        PlacementRules.Check(replaced.Topology);
        replaced.Topology.Operations.Select(operation => operation.Result).ShouldBe([OperationResult.Cancelled, OperationResult.Open]);
    }

    /// <summary>The partition was moving away from n3 when its last primary went. So n3 may vote there, although the topology wants others.</summary>
    [Test]
    public void A_node_keeps_its_data_while_a_partition_has_no_primary()
    {
        var four = Form(4);
        var elsewhere = Enumerable.Range(0, Partitions).Select(i => new PartitionId((ushort)i))
            .First(partition => !four.Wanted.NodesOf(partition).Contains(new NodeId(3)));
        var request = new ChangeRequest.Replace("n3", new NewMember("n3", "10.0.0.3:7400", 77));
        Should.Throw<ChangeRefusedException>(() => Change.Apply(four, request, AllIsWell with { WithoutPrimary = new HashSet<PartitionId> { elsewhere } }))
            .Message.ShouldBe(
            "the data of n3 may still be needed, because 1 of 64 partitions have no primary at the moment, or are being copied to another node");
        Change.Apply(four, request, AllIsWell).Operation.ShouldNotBeNull();
    }

    [Test]
    public void A_host_with_an_empty_disk_replaces_itself_if_no_partition_needs_its_old_data()
    {
        var three = Form(3);
        var request = new ChangeRequest.Replace("n3", new NewMember("n3", "10.0.0.3:7400", 77));
        var replaced = Change.Apply(three, request, AllIsWell);
        replaced.Topology.Members.Select(member => member.Id.Value).ShouldBe([(ushort)1, (ushort)2, (ushort)4]);
        replaced.Operation!.Title.ShouldBe("n3 rejoins with an empty store");
        replaced.Replicas.ShouldBe(Partitions);
        Refused(three, request, AllIsWell with { Down = [new NodeId(1)] }).ShouldBe(
            "the data of n3 is still needed: without it, 64 of 64 partitions have no majority, because n1 cannot be reached. Start n1 first");
        Refused(replaced.Topology, new ChangeRequest.Cancel(2), AllIsWell).ShouldContain("no member any more");
    }

    [Test]
    public void A_host_replaces_itself_also_in_the_largest_cluster()
    {
        var largest = Form(Topology.MaxMembers);
        var replaced = Change.Apply(largest, new ChangeRequest.Replace("n7", new NewMember("n7", "10.0.0.7:7400", 77)), AllIsWell).Topology;
        replaced.Members.Length.ShouldBe(Topology.MaxMembers);
        Reread(replaced).ShouldBe(replaced.Encode());
        Refused(largest, new ChangeRequest.Replace("n7", NewNode("n101")), AllIsWell)
            .ShouldContain("100 members", Case.Sensitive, "the old one stays until its data is copied");
    }

    /// <summary>The new machine has the hostname of the old one, which still runs, and must not go before its data is copied.</summary>
    [Test]
    public void The_successor_may_have_the_name_of_a_node_that_still_runs()
    {
        var replaced = Change.Apply(Form(3), new ChangeRequest.Replace("n3", new NewMember("n3", "10.0.0.9:7400", 77)), AllIsWell).Topology;
        Told(replaced).ShouldBe("n1 Active, n2 Active, n3-3 Leaving, n3 Active");
        Told(Change.Apply(replaced, new ChangeRequest.Cancel(2), AllIsWell).Topology).ShouldBe("n1 Active, n2 Active, n3 Active, n3-4 Leaving");
    }

    [Test]
    public void A_node_has_one_successor_at_a_time()
    {
        var four = Form(4);
        var replaced = Change.Apply(four, new ChangeRequest.Replace("n3", NewNode("n5")), AllIsWell).Topology;
        Refused(replaced, new ChangeRequest.Replace("n3", NewNode("n6")), AllIsWell)
            .ShouldBe("n5 takes the place of n3 already. To let another node do that, first type 'sudo kvctl op cancel 2'");
        var cancelled = Change.Apply(replaced, new ChangeRequest.Cancel(2), Moving(four)).Topology;
        Change.Apply(cancelled, new ChangeRequest.Replace("n3", NewNode("n6")), Moving(four)).Operation!.Title.ShouldBe("n6 replaces n3");
    }

    [Test]
    public void If_the_successor_leaves_the_old_node_stays()
    {
        var four = Form(4);
        var replaced = Change.Apply(four, new ChangeRequest.Replace("n3", NewNode("n5")), AllIsWell).Topology;
        var left = Change.Apply(replaced, new ChangeRequest.Leave("n5"), Moving(four));
        Told(left.Topology).ShouldBe("n1 Active, n2 Active, n3 Active, n4 Active, n5 Leaving");
        left.Replicas.ShouldBe(0);
    }

    [Test]
    public void A_successor_has_the_weight_of_the_old_node()
    {
        var heavy = Topology.Form(1, Partitions, [.. Clusters.Of(3), Clusters.Member(4, weight: 4)]);
        Change.Apply(heavy, new ChangeRequest.Replace("n4", NewNode("n5")), AllIsWell).Topology.Members[^1].Weight.ShouldBe(4);
    }

    /// <summary>The old voters send no heartbeats any more, and their replacements have no data yet.</summary>
    [Test]
    public void A_second_host_rejoins_only_when_the_first_has_its_data()
    {
        var three = Form(3);
        var replaced = Change.Apply(three, new ChangeRequest.Replace("n3", new NewMember("n3", "10.0.0.3:7400", 77)), AllIsWell).Topology;
        var next = new ChangeRequest.Replace("n2", new NewMember("n2", "10.0.0.2:7400", 78));
        Refused(replaced, next, Moving(three)).ShouldBe(
            "the data of n2 may still be needed, because 64 of 64 partitions have no primary at the moment, or are being copied to another node");
        Change.Apply(replaced, next, AllIsWell).Replicas.ShouldBe(Partitions);
    }

    /// <summary>n4 is about to take the place of n1, which has rejoined. Until that is committed, n2 needs n3 for a majority of the old voters.</summary>
    [Test]
    public void A_node_keeps_its_data_while_the_old_voters_of_a_partition_need_it()
    {
        var replaced = Change.Apply(Form(3), new ChangeRequest.Replace("n1", new NewMember("n1", "10.0.0.1:7400", 77)), AllIsWell).Topology;
        var next = new ChangeRequest.Replace("n3", new NewMember("n3", "10.0.0.3:7400", 78));
        var joint = new PartitionMove { Partition = 5, Voters = [2, 3, 4], VotersOutgoing = [1, 2, 3] };
        Refused(replaced, next, ClusterView.Of(replaced, [Leading(replaced, 2) with { Moves = [joint] }, Following(replaced, 4)], nowMs: 0))
            .ShouldStartWith("the data of n3 may still be needed, because 1 of 64 partitions");
        Change.Apply(replaced, next, ClusterView.Of(replaced, [Leading(replaced, 2), Following(replaced, 4)], nowMs: 0)).Operation.ShouldNotBeNull();
    }

    private static StatusReply Following(Topology topology, ushort node) => new() { Node = node, State = NodeState.Up, TopologyVersion = topology.Version };

    private static StatusReply Leading(Topology topology, ushort node) => Following(topology, node) with { Leaders = [.. Enumerable.Repeat(node, Partitions)] };

    [Test]
    public void A_heavier_member_gets_more()
    {
        var four = Form(4);
        Change.Apply(four, new ChangeRequest.Rebalance([]), AllIsWell).ShouldBe(new ChangeResult(four, null));
        var heavier = Change.Apply(four, new ChangeRequest.Rebalance([("n4", 3)]), AllIsWell);
        heavier.Topology.Members[3].Weight.ShouldBe(3);
        Change.Apply(heavier.Topology, new ChangeRequest.Replace("n4", NewNode("n5")), AllIsWell).Topology.Members[^1].Weight.ShouldBe(3);
        heavier.Topology.Wanted.ReplicasOn(new NodeId(4)).ShouldBeGreaterThan(four.Wanted.ReplicasOn(new NodeId(4)) + 5);
        Change.Apply(heavier.Topology, new ChangeRequest.Rebalance([]), Moving(four)).ShouldBe(new ChangeResult(heavier.Topology, heavier.Operation));
        var stopped = Change.Apply(heavier.Topology, new ChangeRequest.Cancel(2), Moving(four));
        for (ushort i = 0; i < Partitions; i++) NodesOf(stopped.Topology, i).ShouldBe(NodesOf(four, i), ignoreOrder: true);
    }

    /// <summary>Otherwise a typing error would move the data after all, when the next node joins.</summary>
    [Test]
    public void A_cancelled_rebalance_gives_the_weights_back()
    {
        var four = Form(4);
        var typo = Topology.Decode(Change.Apply(four, new ChangeRequest.Rebalance([("n4", 20)]), AllIsWell).Topology.Encode());
        Weights(Change.Apply(typo, new ChangeRequest.Cancel(2), Moving(four)).Topology).ShouldBe([1, 1, 1, 1]);

        // The next rebalance starts from there, and ends the first.
        var more = Change.Apply(typo, new ChangeRequest.Rebalance([("n2", 3), ("n4", 2)]), Moving(four)).Topology;
        Weights(more).ShouldBe([1, 3, 1, 2]);
        Weights(Change.Apply(more, new ChangeRequest.Cancel(3), Moving(four)).Topology).ShouldBe([1, 1, 1, 1]);
    }

    /// <summary>No node could take the data, and the operation would block the re-replication of the dead node's data.</summary>
    [Test]
    public void A_node_leaves_only_if_three_live_ones_remain()
    {
        var deadN3 = AllIsWell with { Down = [new NodeId(3)] };
        Refused(Form(4), new ChangeRequest.Leave("n4"), deadN3).ShouldBe(
            "n4 cannot leave now, because every partition needs 3 nodes, and n3 cannot be reached. Start n3 first. "
                + "If it is lost, put another node in its place: 'sudo kvctl cluster replace n3'");
        Change.Apply(Form(4), new ChangeRequest.Leave("n3"), deadN3).Operation!.IsOpen.ShouldBeTrue();
        Change.Apply(Form(5), new ChangeRequest.Leave("n4"), deadN3).Operation!.IsOpen.ShouldBeTrue();
    }

    [Test]
    public void Work_on_the_cluster_pauses_the_moves()
    {
        var three = Form(3);
        var paused = Change.Apply(three, new ChangeRequest.Pause(), AllIsWell).Topology;
        paused.IsPaused.ShouldBeTrue();
        Change.Apply(paused, new ChangeRequest.Pause(), AllIsWell).Topology.ShouldBeSameAs(paused);
        Change.Apply(paused, new ChangeRequest.Join(NewNode("n4")), AllIsWell).Topology.IsPaused.ShouldBeTrue();
        Change.Apply(paused, new ChangeRequest.Resume(), AllIsWell).Topology.IsPaused.ShouldBeFalse();
    }

    [Test]
    public void An_impossible_change_is_refused_with_the_next_step()
    {
        var three = Form(3);
        Refused(three, new ChangeRequest.Leave("n3"), AllIsWell).ShouldEndWith("'sudo kvctl cluster replace n3'");
        Refused(three, new ChangeRequest.Leave("n9"), AllIsWell).ShouldBe("no member is called n9. There are n1, n2, n3");
        Refused(three, new ChangeRequest.Join(NewNode("n3")), AllIsWell).ShouldBe(
            "a member is called n3 already. If the new node is to take its place, type 'sudo kvctl cluster replace n3' on a member, "
                + "and join with the invitation that this prints");
        Refused(three, new ChangeRequest.Join(NewNode("n4") with { Address = "10.0.0.1:7400" }), AllIsWell)
            .ShouldStartWith("n1 has the address 10.0.0.1:7400 already");
        Refused(three, new ChangeRequest.Join(NewNode("n4") with { Weight = 65 }), AllIsWell).ShouldContain("must be 1 to 64");
        Refused(three, new ChangeRequest.Rebalance([("n1", 0)]), AllIsWell).ShouldContain("must be 1 to 64");
        Refused(three, new ChangeRequest.Cancel(7), AllIsWell).ShouldStartWith("there is no operation 7");
        Refused(Form(100), new ChangeRequest.Join(NewNode("n101")), AllIsWell).ShouldContain("100 members");
    }

    /// <summary>Any sequence of changes yields valid topologies, and a change that is cancelled at once copies nothing.</summary>
    [Test]
    public void Any_change_can_be_cancelled([Range(1, 20)] int seed)
    {
        var random = new Prng((ulong)seed);
        var topology = Form(random.Next(3, 7));
        for (var step = 0; step < 40; step++)
        {
            ChangeResult changed;
            try
            {
                changed = Change.Apply(topology, AnyRequest(random, topology, step), AllIsWell);
            }
            catch (ChangeRefusedException)
            {
                continue;
            }

            Reread(changed.Topology).ShouldBe(changed.Topology.Encode());
            changed.Topology.Wanted.Nodes.ToArray().ShouldAllBe(node => changed.Topology.Find(node)!.TakesReplicas);
            if (changed.Operation is { IsOpen: true } begun && random.Chance(1, 2) && changed.Topology.Find(new NodeId(begun.Node)) is not null)
            {
                var cancelled = Change.Apply(changed.Topology, new ChangeRequest.Cancel(begun.Id), Moving(topology));
                cancelled.Replicas.ShouldBe(0, $"step {step}: {begun.Title}");
                cancelled.Topology.Operations.ShouldContain(operation => operation.Id == begun.Id && operation.Result == OperationResult.Cancelled);
                changed = cancelled;
            }

            var gone = changed.Topology.Members.Where(member => !member.TakesReplicas).Select(member => member.Id).ToList();
            topology = Change.Finish(changed.Topology, AllIsWell with { Empty = gone });
            topology.Operations.ShouldAllBe(operation => !operation.IsOpen);
            topology.Members.ShouldAllBe(member => member.TakesReplicas);
            topology.Operations.Length.ShouldBeLessThanOrEqualTo(Topology.MaxEndedOperations);
        }

        topology.Version.ShouldBeGreaterThan(20UL);
    }

    /// <summary>While the data is on its way, operators begin other operations, and cancel old ones.</summary>
    [Test]
    [Slow]
    public void Operations_overlap([Range(1, 50)] int seed)
    {
        var random = new Prng((ulong)seed);
        var topology = Form(random.Next(3, 7));
        for (var step = 0; step < 100; step++)
        {
            var open = topology.Operations.Where(operation => operation.IsOpen).ToList();
            var request = open.Count > 0 && random.Chance(1, 3)
                ? new ChangeRequest.Cancel(open[random.Next(open.Count)].Id)
                : AnyRequest(random, topology, step);
            try
            {
                topology = Change.Apply(topology, request, AllIsWell).Topology;
            }
            catch (ChangeRefusedException)
            {
                // The change was refused with a reason. Any other exception would be a bug.
            }

            topology.Wanted.Nodes.ToArray().ShouldAllBe(node => topology.Find(node)!.TakesReplicas);

            // Any leave can still be cancelled.
            foreach (var leaving in topology.Members.Where(member => !member.TakesReplicas))
                topology.Operations.ShouldContain(operation => operation.IsOpen && operation.Node == leaving.Id.Value,
                    $"step {step}, {request}: {leaving.Name}");
            if (random.Chance(1, 4)) topology =
                Change.Finish(topology, AllIsWell with { Empty = [.. topology.Members.Select(member => member.Id).Where(_ => random.Chance(1, 2))] });
        }
    }

    private static ChangeRequest AnyRequest(Prng random, Topology topology, int step)
    {
        var member = topology.Members[random.Next(topology.Members.Length)].Name;
        return random.Next(7) switch
        {
            0 or 1 => new ChangeRequest.Join(NewNode($"x{step}") with { Weight = (uint)random.Next(1, 4) }),
            2 => new ChangeRequest.Leave(member),
            3 => new ChangeRequest.Replace(member, NewNode($"x{step}")),
            4 => new ChangeRequest.Replace(member, NewNode($"x{step}") with { Name = member }),
            5 => new ChangeRequest.Replace(member, NewNode($"x{step}") with { Address = topology.Members.Single(old => old.Name == member).Address }),
            _ => new ChangeRequest.Rebalance([(member, (uint)random.Next(1, 4))]),
        };
    }

    private static Topology Form(int members) => Topology.Form(1, members > 20 ? 2048 : Partitions, Clusters.Of(members));

    private static NewMember NewNode(string name) => new(name, $"{name}:7400", ulong.Parse(name[1..]) * 1_000);

    /// <summary>The partitions from one on are still where a topology wanted them.</summary>
    private static ClusterView Moving(Topology there, int from = 0) => new()
    {
        NowMs = 2_000,
        Unsettled = Enumerable.Range(from, Partitions - from).ToDictionary(i => new PartitionId((ushort)i), i => NodesOf(there, (ushort)i)),
    };

    /// <summary>All data is where it should be, except that some nodes have none yet. Node 7 still stands in for them.</summary>
    private static ClusterView Without(Topology topology, params ushort[] missing) => new()
    {
        NowMs = 2_000,
        Unsettled = Enumerable.Range(0, Partitions).Select(i => (Partition: new PartitionId((ushort)i), Wanted: NodesOf(topology, (ushort)i)))
            .Where(each => each.Wanted.Any(node => missing.Contains(node.Value)))
            .ToDictionary(each => each.Partition, each => Array.ConvertAll(each.Wanted, node => missing.Contains(node.Value) ? new NodeId(7) : node)),
    };

    private static NodeId[] NodesOf(Topology topology, ushort partition) => topology.Wanted.NodesOf(new PartitionId(partition)).ToArray();

    private static string Refused(Topology topology, ChangeRequest request, ClusterView sight) =>
        Should.Throw<ChangeRefusedException>(() => Change.Apply(topology, request, sight)).Message;

    private static IEnumerable<int> Weights(Topology topology) => topology.Members.Select(member => member.Weight);

    private static string Told(Topology topology) => string.Join(", ", topology.Members.Select(member => $"{member.Name} {member.State}"));

    private static byte[] Reread(Topology topology) => Topology.Decode(topology.Encode()).Encode();
}
