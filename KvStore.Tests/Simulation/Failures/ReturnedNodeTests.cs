using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Failures;

/// <summary>A node comes back after a while in which the others continued without it.</summary>
internal sealed class ReturnedNodeTests
{
    private const long Millisecond = 1_000_000;

    public enum Absence
    {
        Killed,

        /// <summary>When it is back, the others can speak to it for a moment before it can answer: each way has a connection of its own.</summary>
        KilledAndMuteAtFirst,

        CutOff,
        Paused,

        /// <summary>No connection breaks, and nothing arrives.</summary>
        Unheard,
    }

    [Test]
    public void Has_caught_up_within_a_heartbeat_timeout([Values] Absence absence, [Values(3_000, 9_000, 14_000)] int awayMs, [Range(1, 2)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed).Led();
        const int away = 3;
        var end = Begin(cluster, absence, away);
        cluster.World.RunFor(2_500 * Millisecond);
        var written = 0;
        for (var until = cluster.World.NowNs + (awayMs * Millisecond); cluster.World.NowNs < until; written++)
        {
            cluster.Await(cluster.Put(1, $"key{written}", "value")).Type.ShouldBe(FrameType.WriteReply);
            cluster.World.RunFor(50 * Millisecond);
        }

        end();
        var wanted = cluster[1].Replicas.ToDictionary(replica => replica.Id, replica => replica.Raft.Commit);
        cluster.World.RunUntil(() => cluster[away].Replicas.All(replica => replica.Raft.Applied >= wanted[replica.Id]), 1_000 * Millisecond)
            .ShouldBeTrue(string.Join(' ', cluster[away].Replicas.Select(replica => $"{replica.Id.Value}:{replica.Raft.Applied}/{wanted[replica.Id]}")));
    }

    private static Action Begin(SimCluster cluster, Absence absence, int node)
    {
        var id = new NodeId((ushort)node);
        switch (absence)
        {
            case Absence.Killed:
                cluster.Kill(node);
                return () => cluster.Restart(node);
            case Absence.KilledAndMuteAtFirst:
                cluster.Kill(node);
                return () =>
                {
                    cluster.Network.IsLost = (from, _, type) => from == id && type == PeerFrame.Raft;
                    cluster.World.After(20 * Millisecond, () => cluster.Network.IsLost = (_, _, _) => false);
                    cluster.Restart(node);
                };
            case Absence.CutOff:
                foreach (var other in (int[])[1, 2]) cluster.Network.Cut(id, new NodeId((ushort)other));
                return cluster.Network.Heal;
            case Absence.Paused:
                cluster.SchedulerOf(node).Pause();
                return cluster.SchedulerOf(node).Continue;
            default:
                cluster.Network.IsLost = (from, to, _) => from == id || to == id;
                return () => cluster.Network.IsLost = (_, _, _) => false;
        }
    }
}
