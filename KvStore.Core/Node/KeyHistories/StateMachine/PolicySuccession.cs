using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.KeyHistories.StateMachine;

/// <summary>Decides which histories continue when a partition gets other policies, and since when they are complete.</summary>
/// <param name="index">The entry that changes the policies.</param>
/// <param name="nowMs">Its log time.</param>
internal sealed class PolicySuccession(HistoryPolicies current, HistoryPolicies wanted, ulong index, long nowMs)
{
    /// <param name="policy">One of the wanted policies.</param>
    public HistoryPolicy Continue(HistoryPolicy policy)
    {
        if (current.Version == 0 && policy.IsInitial) return policy;
        var around = current.Find(policy.Prefix.Span);
        if (around is null || around.IsManual != policy.IsManual) return Begin(policy, around);

        // Keys that had a history keep it under their new policy, which so reaches back no further than the old ones.
        var replaced = current.All.Where(old => ReferenceEquals(wanted.Find(old.Prefix.Span), policy)).Append(around)
            .ToLookup(old => old.IsManual == policy.IsManual);
        policy = policy with { SinceIndex = around.SinceIndex, CompleteMs = replaced[true].Max(old => old.CompleteMs) };

        // The manual policy takes over no history from another one.
        var disabled = replaced[false].Select(old => new DisabledPrefix(old.Prefix, nowMs)).ToList();
        var lineage = around.Lineage ?? PolicyLineage.None;
        var room = policy.Lineage is null ? 0 : PolicyLineage.MaxDisabled;
        disabled.InsertRange(0, lineage.Disabled.Where(old => old.AtMs > policy.CompleteMs));
        return policy with
        {
            // A prefix for which the list has no room shortens the history of all keys.
            CompleteMs = disabled.SkipLast(room).Select(old => old.AtMs).Append(policy.CompleteMs).Max(),
            Lineage = policy.Lineage is null ? null : lineage with { Disabled = [.. disabled.TakeLast(room)] },
        };
    }

    /// <summary>A manual history notices its own gaps, so it stays valid under a policy of the other kind.</summary>
    private HistoryPolicy Begin(HistoryPolicy policy, HistoryPolicy? around)
    {
        policy = policy with { SinceIndex = index, CompleteMs = nowMs };
        return around switch
        {
            _ when policy.Lineage is null => policy,
            { IsManual: true } => policy with { Lineage = new PolicyLineage(around.SinceIndex, []) },
            { Lineage.ManualSinceIndex: > 0 and var since } => policy with { SinceIndex = since },
            _ => policy,
        };
    }
}
