using System.Collections.Concurrent;
using System.Globalization;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Processes;
using NUnit.Framework;

namespace KvStore.Tests.Chaos.Runs;

/// <summary>Changes the membership as an operator does: with kvctl, one change at a time. Thread-safe.</summary>
/// <param name="joined">Is called for each new member.</param>
internal sealed class Membership(ChaosCluster cluster, KvClient client, ChaosJournal journal, Action<ChaosNode> joined)
{
    private const int MaxMembers = 5;
    private const int LookEveryMs = 50;
    private static readonly TimeSpan s_endsWithin = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(1);

    private static readonly ManualResetEvent s_never = new(false);

    private readonly Lock _gate = new();
    private readonly ConcurrentQueue<(long FromNs, long UntilNs)> _deaths = new();
    private readonly ConcurrentQueue<ushort> _lostDisks = new();
    private ulong _operation;

    /// <summary>When nodes were killed here. What was in flight then may have failed.</summary>
    public IReadOnlyCollection<(long FromNs, long UntilNs)> Deaths => _deaths;

    /// <summary>The nodes that died with their disks.</summary>
    public IReadOnlyCollection<ushort> LostDisks => _lostDisks;

    /// <summary>Makes a change, and waits for its end.</summary>
    public void Make(ChaosFault change)
    {
        lock (_gate)
        {
            var node = cluster.Nodes.FirstOrDefault(each => each.Number == change.Node) ?? cluster.Nodes[^1];
            var kind = change.Kind switch
            {
                ChaosFaultKind.Leave when cluster.Nodes.Count == Limits.MinNodes => ChaosFaultKind.Join,
                ChaosFaultKind.Join when cluster.Nodes.Count == MaxMembers => ChaosFaultKind.Leave,
                _ => change.Kind,
            };
            try
            {
                Volatile.Write(ref _operation, Begin(kind, node));
                AwaitEnd(_operation);
                if (kind is ChaosFaultKind.Leave or ChaosFaultKind.Replace) cluster.Remove(node);
                if (kind is ChaosFaultKind.Join or ChaosFaultKind.Replace or ChaosFaultKind.ReplaceDead) joined(cluster.Nodes[^1]);
            }
            catch (Exception failure) when (failure is KvException or AssertionException or InvalidOperationException)
            {
                journal.Problem("moves", $"{change}: {failure.Message}");
            }
            finally
            {
                Volatile.Write(ref _operation, 0);
            }
        }
    }

    /// <summary>The node that a strike hits, as soon as enough of the present change is done. Null if the change ends before.</summary>
    public ChaosNode? Victim(ChaosFault strike, Task change)
    {
        while (!change.IsCompleted)
        {
            if (Volatile.Read(ref _operation) is var id and not 0 && Look() is { } health
                && health.Topology.Operations.FirstOrDefault(each => each.Id == id) is { IsOpen: true } operation
                && OperationProgress.Of(operation, health).Done * 1000 >= strike.Amount
                && VictimOf(strike.Kind, health) is > 0 and var number) return cluster[number];
            s_never.WaitOne(LookEveryMs);
        }

        return null;
    }

    /// <summary>kill -9, and the node stays down until it is released.</summary>
    public void Kill(ChaosNode node)
    {
        var fromNs = journal.NowNs;
        node.Hold();
        _deaths.Enqueue((fromNs, journal.NowNs));
    }

    /// <summary>Waits until every member holds what the topology says, and no more; and says how the data is spread.</summary>
    public void CheckPlaces()
    {
        var trouble = "no node answers";
        try
        {
            Eventually.Holds(() => (trouble = Misplaced(Look())) is null, TimeSpan.FromSeconds(60));
        }
        catch (TimeoutException)
        {
            journal.Problem("places", trouble!);
        }
    }

    private static int VictimOf(ChaosFaultKind strike, ClusterHealth health)
    {
        var topology = health.Topology;
        if (strike == ChaosFaultKind.KillSteward) return topology.Leaders[0];
        foreach (var move in health.Moves.Values)
        {
            ushort[] wanted = [.. topology.ReplicasOf(move.Partition)];
            var node = strike switch
            {
                ChaosFaultKind.KillSource => move.Voters.FirstOrDefault(voter => !wanted.Contains(voter)),
                ChaosFaultKind.KillTarget => wanted.FirstOrDefault(each => !move.Voters.Contains(each)),
                _ => topology.Leaders[move.Partition],
            };
            if (node != 0) return node;
        }

        return 0;
    }

    /// <summary>What is not as it should be; null if nothing.</summary>
    private string? Misplaced(ClusterHealth? health)
    {
        if (health is null) return "no node answers";
        var (topology, nodes) = (health.Topology, health.Members.Count);
        var held = new List<uint>();
        foreach (var member in health.Members)
        {
            var wanted = topology.Replicas.Count(node => node == member.Member.Node);
            if (member.Status is not { } status) return $"{member.Member.Name} does not answer";
            if (status.Replicas != wanted) return $"{member.Member.Name} holds {status.Replicas} replicas and should hold {wanted}";
            held.Add(status.Replicas);
        }

        // The bounds hold for enough partitions and equal weights.
        var preferred = health.Members.Select(
            member => Enumerable.Range(0, topology.PartitionCount).Count(partition => topology.ReplicasOf(partition)[0] == member.Member.Node)).ToList();
        var (maxHeld, maxPreferred) = (Share(1.10, topology.Replicas.Length, nodes), Share(1.15, topology.PartitionCount, nodes));
        var isJudged = topology.PartitionCount >= 20 * nodes && topology.Members.All(member => member.Weight == topology.Members[0].Weight);
        if (isJudged && (held.Max() > maxHeld || preferred.Max() > maxPreferred))
            return $"too uneven: replicas {string.Join(' ', held)}, at most {maxHeld}; primaries {string.Join(' ', preferred)}, at most {maxPreferred}";
        journal.Say(
            $"replicas {string.Join(' ', held)}{(isJudged ? $" (at most {maxHeld})" : "")}, primaries "
            + $"{string.Join(' ', preferred)}{(isJudged ? $" (at most {maxPreferred})" : "")}");
        return null;
    }

    private static int Share(double cap, int all, int nodes) => (int)Math.Ceiling(cap * all / nodes);

    private ulong Begin(ChaosFaultKind kind, ChaosNode node)
    {
        switch (kind)
        {
            case ChaosFaultKind.Join:
                return Enter("invite");
            case ChaosFaultKind.Leave:
                node.ExpectRemoval();
                return Order("leave", node.Name);
            case ChaosFaultKind.Replace:
                node.ExpectRemoval();
                return Enter("replace", node.Name);
            case ChaosFaultKind.ReplaceDead:
                Kill(node);
                _lostDisks.Enqueue((ushort)node.Number);
                cluster.Remove(node);
                return Enter("replace", node.Name);
            default:
                var weight = client.Admin.TopologyAsync().AsTask().GetAwaiter().GetResult().Members.First(member => member.Node == node.Number).Weight;
                return Order("rebalance", "--weight", $"{node.Name}={(weight == 1 ? 2 : 1)}");
        }
    }

    /// <summary>Joins a new node with an invitation from a member.</summary>
    private ulong Enter(params string[] invite)
    {
        var members = cluster.Nodes;
        var newNode = cluster.Add();
        newNode.Start();
        var invitation = KvdCluster.Retry(() => (members.FirstOrDefault(member => member.IsRunning) ?? members[0]).LocalSocket,
            ["cluster", .. invite, "--json"]).Json.GetProperty("invitation").GetString()!;
        return IdIn(KvdCluster.Join(newNode.LocalSocket, invitation, "--detach", "--json"));
    }

    private ulong Order(params string[] change) =>
        IdIn(KvdCluster.Retry(() => string.Join(',', cluster.Endpoints), ["cluster", .. change, "--detach", "--json"]));

    private static ulong IdIn(ProcessResult begun) => begun.Json.GetProperty("operation").GetString() is { } id ? ulong.Parse(id, CultureInfo.InvariantCulture)
        : throw new InvalidOperationException($"there is no operation: {begun}");

    private void AwaitEnd(ulong id)
    {
        var deadlineNs = journal.NowNs + ((long)s_endsWithin.TotalMilliseconds * 1_000_000);
        ClusterHealth? health;
        ClusterOperation? operation;
        while (true)
        {
            health = Look();
            operation = health?.Topology.Operations.FirstOrDefault(each => each.Id == id);
            if (operation is { IsOpen: false }) break;
            if (journal.NowNs > deadlineNs)
            {
                var waits = operation is null ? "no node knows it" : string.Join("; ", OperationProgress.Of(operation, health!).WaitsFor);
                throw new InvalidOperationException($"operation {id} ({operation?.Title}) has not ended within {s_endsWithin.TotalMinutes} minutes: {waits}");
            }

            s_never.WaitOne(LookEveryMs);
        }

        var seconds = (operation.EndedMs - operation.StartedMs) / 1000.0;
        journal.Say(
            string.Create(CultureInfo.InvariantCulture,
            $"{operation.Title}: {operation.Replicas} replicas, {operation.Bytes >> 10} KiB, "
            + $"{(operation.Result == OperationResult.Done ? "done" : "cancelled")} after {seconds:F1} s"));
        if (operation.Result != OperationResult.Done)
            journal.Problem("moves", $"operation {id} ({operation.Title}) was cancelled, though no operator asked for that");
    }

    private ClusterHealth? Look()
    {
        try
        {
            return ClusterSurvey.AskAsync(client, s_timeout, CancellationToken.None).GetAwaiter().GetResult();
        }
        catch (KvException)
        {
            return null;
        }
    }
}
