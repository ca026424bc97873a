using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Ring;

/// <summary>The changes of the topology that concern key histories. These are pure functions.</summary>
internal static class PolicyChange
{
    public static ChangeResult Enable(Topology topology, ChangeRequest.EnableHistory change)
    {
        if (change.IsManual && !change.Prefix.IsEmpty)
            throw new ChangeRefusedException("a history of only manual changes covers all keys");
        var old = Array.Find(topology.Histories.All, policy => policy.HasPrefix(change.Prefix.Span));
        var policy = change.ResultAfter(old);
        if (policy.Prefix.Length > Limits.KeyBytes) throw new ChangeRefusedException($"a prefix has at most {Limits.KeyBytes} bytes");
        if (policy.Keep is < 2 or > HistoryPolicy.MaxKeep || policy.ForMs is < HistoryPolicy.MinForMs or > HistoryPolicy.MaxForMs)
            throw new ChangeRefusedException($"a history keeps 2 to {HistoryPolicy.MaxKeep} changes, for a second to 100 years");
        if (old is null && topology.Histories.All.Length == HistoryPolicies.MaxCount)
            throw new ChangeRefusedException(
                $"{HistoryPolicies.MaxCount} prefixes have a history, which is the limit: replace several by a shorter one");
        return new ChangeResult(topology.WithHistories(topology.Histories.With(policy)), Operation: null);
    }

    public static ChangeResult Disable(Topology topology, ChangeRequest.DisableHistory change) =>
        new(topology.WithHistories(topology.Histories.Without(change.Prefix)), Operation: null);
}
