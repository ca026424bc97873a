using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Retention;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.KeyHistories.Retention;

/// <summary>Logs the history policies of the topology in a partition, and keeps its key histories within their limits.</summary>
/// <remarks>
/// A pass goes through all heads, and proposes a trim for those that have something to drop. The policies of a
/// partition divide its <see cref="KeyHistoryShare"/>. So only the largest ones shrink.
/// </remarks>
internal sealed class KeyHistoryRetention(NodeContext context, KeyHistoryShare share, LocalReplica led) : IRetention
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

    /// <summary>The trims of the running pass by prefix, and its position. Null between passes.</summary>
    private Dictionary<ReadOnlyMemory<byte>, Trims>? _trims;
    private byte[] _cursor = [];
    private long _largeCutoffMs;

    /// <summary>The last proposed entry. The shard sets it.</summary>
    private ulong Proposed { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    public bool IsDue => led.Store.Applied.Index.Value >= Proposed
        && (_version != context.Topology.Version || _trims is not null || led.Status.Usage.LargeCutoffMs > 0
            || led.Store.KeyHistoryIndex != _seen || context.NowNs >= _checkNs);

    public void Run()
    {
        var topology = context.Topology;
        _seen = led.Store.KeyHistoryIndex;
        using var system = led.Store.PinSystem();
        var policies = KeyHistoryState.PoliciesIn(system);
        var (bytes, manualBytes, _) = Measure(system);
        _checkNs = bytes > 0 ? context.NowNs + CheckIntervalNs : long.MaxValue;
        var wanted = KeyHistoryPolicyEntry.WantedBy(topology);
        if (wanted.Version > policies.Version && !policies.HasRulesOf(wanted))
        {
            Propose([KeyHistoryPolicyEntry.Of(wanted)]);
            return;
        }

        _version = topology.Version;
        if (_trims is null && bytes > 0)
        {
            var excess = share.ExcessIn(system);
            (_largeCutoffMs, led.Status.Usage.LargeCutoffMs) = (led.Status.Usage.LargeCutoffMs, 0);
            if (excess != default || _largeCutoffMs > 0 || context.NowNs >= _passNs || policies.Version != _passed)
                BeginPass(system, policies);
            if (excess.Ordinary > 0) Shrink(system, policies, isManual: false, bytes - manualBytes - excess.Ordinary);
            if (excess.Manual > 0) Shrink(system, policies, isManual: true, manualBytes - excess.Manual);
        }

        if (_trims is not null) ContinuePass(system, policies);
    }

    private KeyHistorySize Measure(in ReadView system)
    {
        var (usage, size) = (led.Status.Usage, KeyHistoryState.SizeIn(system));
        (usage.KeyHistoryBytes, usage.ManualHistoryBytes, usage.LargeValueBytes) = size;
        usage.LargeValues = size.LargeBytes == 0 ? []
            : Array.ConvertAll(LargeValue.AllIn(system), value => (value.ReplacedMs, value.Bytes));

        // Without a history, no run would renew the limit, or act on the cutoff.
        if (size.Bytes == 0) (usage.KeyHistoryLimit, usage.LargeCutoffMs) = (long.MaxValue, 0);
        return size;
    }

    private void BeginPass(in ReadView system, HistoryPolicies policies)
    {
        var nowMs = context.Clock.ExpiryNowMs(system.LogTime);
        _trims = policies.All.ToDictionary(
            policy => policy.Prefix, policy => new Trims(nowMs - (long)policy.ForMs), KeyComparer.Instance);
        var intervalMs = policies.All.Select(policy => (long)policy.ForMs / 16).Append(MaxPassIntervalMs).Min();
        _passNs = context.NowNs + (intervalMs * 1_000_000);
        _passed = policies.Version;
    }

    /// <summary>Makes the pass also drop the oldest changes of the largest policies.</summary>
    private void Shrink(in ReadView system, HistoryPolicies policies, bool isManual, long targetBytes)
    {
        var trims = policies.All.Where(policy => isManual || !policy.IsManual)
            .ToDictionary(policy => policy, policy => _trims![policy.Prefix].Of(isManual));
        byte[] cursor = [];
        do cursor = HeadScan.Step(system, [], cursor, AddParts);
        while (cursor.Length > 0);

        var bytes = HistorySpace.ShareOf(trims.Values.Select(trim => trim.Bytes), targetBytes);
        foreach (var trim in trims.Values) trim.ShrinkTo(bytes);

        bool AddParts(KeyHistoryHead head)
        {
            if (policies.Find(head.Key) is { } policy && !head.IsOrphanOf(policy) && head.IsManual == isManual)
                trims[policy].Add(head);
            return true;
        }
    }

    private void ContinuePass(in ReadView system, HistoryPolicies policies)
    {
        var entries = new List<List<(byte[], KeyHistoryCutoff)>>();
        var room = 0;
        _cursor = HeadScan.Step(system, [], _cursor, head =>
        {
            var policy = policies.Find(head.Key);
            var trims = policy is null ? null : _trims!.GetValueOrDefault(policy.Prefix);
            var cutoff = (trims?.Of(head.IsManual).CutoffOf(head) ?? default) with { LargeMs = _largeCutoffMs };
            var excess = head.ExcessAt(policy, cutoff) + head.Items.Count(cutoff.DropsValueOf);
            if (excess == 0) return true;
            if (room <= 0)
            {
                entries.Add([]);
                room = EntryBytes;
            }

            entries[^1].Add((head.Key, cutoff));
            room -= head.Key.Length + (BytesPerItem * (1 + excess));
            return room > 0 || entries.Count < EntriesPerRun;
        });
        if (_cursor.Length == 0) _trims = null;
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

    /// <summary>The manual histories that a policy has inherited still shrink with the other manual ones.</summary>
    private sealed class Trims(long agedMs)
    {
        private readonly PolicyTrim _manual = new(agedMs);
        private readonly PolicyTrim _ordinary = new(agedMs);

        public PolicyTrim Of(bool isManual) => isManual ? _manual : _ordinary;
    }
}
