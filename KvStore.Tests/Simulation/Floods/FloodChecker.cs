using System.Text;
using KvStore.Core.Node;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Runs;
using KvStore.Tests.Storage;

namespace KvStore.Tests.Simulation.Floods;

/// <summary>Checks that an overload ends with its load, and that the replies to a flood were true.</summary>
/// <param name="note">Takes the name of a check, and its violation.</param>
internal sealed class FloodChecker(SimCluster cluster, Scenario scenario, Action<string, string> note)
{
    private const long NsPerMs = 1_000_000;
    private const long LookEveryNs = 250 * NsPerMs;

    /// <summary>One deadline each for the writes that wait, for those in the logs, and for the status.</summary>
    private const long EndsWithinNs = 3 * FloodPlan.DeadlineMs * NsPerMs;

    /// <summary>An overload has ended if there was no sign of it for this long.</summary>
    private const long CalmNs = 3_000 * NsPerMs;

    private Dictionary<KvNode, long> _refusals = [];
    private long _lastSignNs;
    private bool _wasReported;
    private bool _isViolated;

    /// <summary>Other faults can cause refusals, too. Null until they are healed.</summary>
    private long? _healedNs = scenario.Faults.All(fault => fault.IsLoad) ? 0 : null;

    public FloodClients Clients { get; } = new(cluster, scenario);

    public FloodCounts Counts => new(
        Clients.Writes.Count,
        Clients.Writes.Count(write => write.Reply.Type == FrameType.WriteReply),
        Clients.Writes.Count(write => write.Reply.Error is { Code: KvError.Overloaded, Outcome: Outcome.NotApplied }),
        _wasReported ? 1 : 0);

    public void Start()
    {
        Clients.SendLightLoad();
        Look();
    }

    /// <summary>After all is healed, runs the light load until the overload ends, or has lasted too long.</summary>
    public void AwaitCalm()
    {
        _healedNs ??= cluster.World.NowNs;
        while (!_isViolated && cluster.World.NowNs < Math.Max(_lastSignNs, CauseEndedNs) + CalmNs)
            cluster.World.RunFor(LookEveryNs);
        Clients.StopLightLoad();
    }

    public void CheckAtRest()
    {
        var copies = cluster.Running.SelectMany(node => node.Replicas).SelectMany(replica => KeysOf(replica.Store))
            .CountBy(key => key).ToDictionary();
        foreach (var (key, mode, reply) in Clients.Writes)
        {
            var count = copies.GetValueOrDefault(key);
            if (count > 0 && reply.Error?.Outcome == Outcome.NotApplied)
                note("refused", $"{key} was applied, but its client was told: {reply}");
            if (count == 0 && mode == WriteMode.Strong && reply.Type == FrameType.WriteReply)
                note("durability", $"{key} was acknowledged, but no replica has it");
        }
    }

    private long CauseEndedNs => Math.Max(_healedNs ?? cluster.World.NowNs, Clients.LastLoadNs);

    private static List<string> KeysOf(PartitionStore store)
    {
        List<string> keys = [];
        using var view = store.Pin();
        var all = view.Scan(Records.Key(FloodClients.Prefix), Records.Key(FloodClients.Prefix + "~"), true);
        while (all.MoveNext()) keys.Add(Encoding.UTF8.GetString(all.Key));
        return keys;
    }

    private void Look()
    {
        foreach (var node in cluster.Running)
        {
            var isReported = node.Report().IsOverloaded;
            _wasReported |= isReported;
            if (isReported) OnSign($"{node.Self} reports an overload");
            if (node.Counters.OverloadRejections > _refusals.GetValueOrDefault(node)) OnSign($"{node.Self} refuses");
        }

        _refusals = cluster.Running.ToDictionary(node => node, node => node.Counters.OverloadRejections);
        cluster.World.After(LookEveryNs, Look);
    }

    private void OnSign(string sign)
    {
        _lastSignNs = cluster.World.NowNs;
        if (_isViolated || _lastSignNs - CauseEndedNs <= EndsWithinNs) return;
        _isViolated = true;
        note("overload-ends", $"{sign} {(_lastSignNs - CauseEndedNs) / NsPerMs} ms after the load and the faults");
    }
}
