using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine.KeyHistories;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Gc;

/// <summary>Logs the history policies of the topology in a partition, and keeps its key histories within their limits.</summary>
/// <remarks>
/// A pass goes through all heads, and proposes a trim for those that have something to drop. The partitions that a
/// node leads share its limit, and the policies of a partition share that part. So only the largest ones shrink.
/// </remarks>
internal sealed class KeyHistoryRetention(NodeContext context, HistoryLimit limits, ReplicaMap replicaMap, LocalReplica led) : IRetention
{
    private const long CheckIntervalNs = 5 * NodeServices.SecondNs;
    private const long MaxPassIntervalMs = 3_600_000;

    /// <summary>Other partitions wait while an entry is applied. A key counts as several bytes for each change that it drops.</summary>
    private const int EntryBytes = 32 << 10;
    private const int BytesPerItem = 16;
    private const int EntriesPerRun = 32;

    /// <summary>The version of the topology whose policies the partition has.</summary>
    private ulong _version;
    private ulong _seen;
    private long _checkNs;
    private long _passNs;

    /// <summary>The version of the policies that the last pass had.</summary>
    private ulong _passed;

    /// <summary>The cutoffs of the running pass by prefix, and its position. Null between passes.</summary>
    private Dictionary<ReadOnlyMemory<byte>, HistoryCutoff>? _cutoffs;
    private byte[] _cursor = [];

    /// <summary>The last proposed entry. The shard sets it.</summary>
    private ulong Proposed { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    public bool IsDue => led.Store.Applied.Index.Value >= Proposed
        && (_version != context.Topology.Version || _cutoffs is not null || led.Store.KeyHistoryIndex != _seen || context.NowNs >= _checkNs);

    public void Run()
    {
        var topology = context.Topology;
        _seen = led.Store.KeyHistoryIndex;
        using var system = led.Store.PinSystem();
        var policies = HistoryState.PoliciesIn(system);
        var bytes = led.Status.Usage.KeyHistoryBytes = HistoryState.BytesIn(system);
        _checkNs = bytes > 0 ? context.NowNs + CheckIntervalNs : long.MaxValue;
        if (topology.Version > policies.Version && !policies.HasRulesOf(topology.Histories))
        {
            Propose([HistoryPolicyEntry.Of(topology.Histories with { Version = topology.Version })]);
            return;
        }

        _version = topology.Version;
        var share = bytes > 0 ? ShareOf(bytes) : 0;
        if (_cutoffs is null && bytes > 0 && (bytes > share || context.NowNs >= _passNs || policies.Version != _passed))
            BeginPass(system, policies, bytes > share ? share - (share / 8) : null);
        if (_cutoffs is not null) ContinuePass(system, policies);
    }

    private long ShareOf(long bytes)
    {
        var limit = limits.Of(led, primaries: Limits.Replicas);
        var sizes = replicaMap.All.Where(held => held.Status.Role == RaftRole.Leader).Select(held => held.Status.Usage.KeyHistoryBytes);
        var share = HistoryLimit.ShareOf(sizes, limit);
        led.Status.Usage.IsKeyHistoryReduced = limit < context.Options.HistoryBytes && bytes > share * 3 / 4;
        return share;
    }

    /// <param name="targetBytes">Null if the histories need not shrink.</param>
    private void BeginPass(in ReadView system, HistoryPolicies policies, long? targetBytes)
    {
        var nowMs = context.Clock.ExpiryNowMs(system.LogTime);
        var bySize = targetBytes is { } target ? CutoffsFor(system, policies, target) : [];
        _cutoffs = new(KeyComparer.Instance);
        foreach (var policy in policies.All)
        {
            var changedMs = bySize.GetValueOrDefault(policy);
            _cutoffs[policy.Prefix] = new HistoryCutoff(Math.Max(changedMs, nowMs - (long)policy.ForMs), changedMs);
        }

        var intervalMs = policies.All.Select(policy => (long)policy.ForMs / 16).Append(MaxPassIntervalMs).Min();
        _passNs = context.NowNs + (intervalMs * 1_000_000);
        _passed = policies.Version;
    }

    /// <summary>Returns for each policy that must shrink the time up to which its changes go.</summary>
    private static Dictionary<HistoryPolicy, long> CutoffsFor(in ReadView system, HistoryPolicies policies, long targetBytes)
    {
        var freed = policies.All.ToDictionary(policy => policy, _ => new List<(long AtMs, long Bytes)>());
        byte[] cursor = [];
        do cursor = HeadScan.Step(system, [], cursor, Measure);
        while (cursor.Length > 0);

        var share = HistoryLimit.ShareOf(freed.Values.Select(parts => parts.Sum(part => part.Bytes)), targetBytes);
        return freed.ToDictionary(policy => policy.Key, policy =>
        {
            var kept = 0L;
            policy.Value.Sort((a, b) => b.AtMs.CompareTo(a.AtMs));
            return policy.Value.Find(part => (kept += part.Bytes) > share).AtMs;
        });

        bool Measure(HistoryHead head)
        {
            if (policies.Find(head.Key) is not { } policy || head.IsOrphanOf(policy)) return true;
            var left = head.Bytes;
            for (var i = 1; i < head.Items.Count; i++)
            {
                freed[policy].Add((head.Items[i].TimeMs, head.Items[i - 1].Bytes));
                left -= head.Items[i - 1].Bytes;
            }

            freed[policy].Add((head.Items[^1].TimeMs, left));
            return true;
        }
    }

    private void ContinuePass(in ReadView system, HistoryPolicies policies)
    {
        var entries = new List<List<(byte[], HistoryCutoff)>>();
        var room = 0;
        _cursor = HeadScan.Step(system, [], _cursor, head =>
        {
            var policy = policies.Find(head.Key);
            var cutoff = policy is null ? default : _cutoffs!.GetValueOrDefault(policy.Prefix);
            if (head.ExcessAt(policy, cutoff) is not (> 0 and var excess)) return true;
            if (room <= 0)
            {
                entries.Add([]);
                room = EntryBytes;
            }

            entries[^1].Add((head.Key, cutoff));
            room -= head.Key.Length + (BytesPerItem * (1 + excess));
            return room > 0 || entries.Count < EntriesPerRun;
        });
        if (_cursor.Length == 0) _cutoffs = null;
        if (entries.Count > 0) Propose(entries.ConvertAll(KeyHistoryTrimEntry.Of));
    }

    /// <summary>The next run waits until these entries are applied. If one is lost, a later pass finds the same heads.</summary>
    private void Propose(List<byte[]> entries)
    {
        Proposed = ulong.MaxValue;
        led.Post(replica =>
        {
            entries.ForEach(replica.ProposeCleanup);
            Proposed = replica.Raft.Log.LastIndex.Value;
        });
    }
}
