using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Shared.Plans;

/// <summary>
/// A key history keeps only <see cref="HistoryPolicy.BaselineBytes"/> of the values that one batch replaces first. So a
/// writer adds up the cost of its operations, and ends a batch before the sum exceeds that.
/// </summary>
/// <param name="policies">Null if they are unknown. Any key may then have a history.</param>
internal sealed class HistoryCost(HistoryPolicies? policies)
{
    public static HistoryCost None { get; } = new(HistoryPolicies.None);

    /// <summary>The answer from which the policies come. Null if there was none.</summary>
    public KeyHistoryReply? Reply { get; private init; }

    public static async Task<HistoryCost> AskAsync(KvClient client, byte[] prefix, CtlContext context)
    {
        try
        {
            var reader = await client.HistoryReaderAsync(context.Interrupted, context.Settings.WriteOrigin.IsManual);
            var reply = await reader.PoliciesAsync(prefix.AsMemory(..Math.Min(prefix.Length, Limits.KeyBytes)));
            return new HistoryCost(reply.Policies) { Reply = reply };
        }
        catch (KvException failure) when (failure.Code != KvError.Cancelled)
        {
            // A token may write some keys without a right to the whole prefix, and a fast write needs no primary.
            return new HistoryCost(null);
        }
    }

    /// <summary>Leaves out the manual policy if the command has turned out to be a bulk load.</summary>
    public HistoryCost For(UndoOffer undo) => new(policies?.For(undo.Context.Settings.WriteOrigin.IsManual));

    /// <param name="oldBytes">The size of the key's value, if the writer knows it.</param>
    public int Of(ReadOnlySpan<byte> key, int oldBytes = RecordedChange.MaxValueBytes)
    {
        var hasHistory = policies is null || policies.Find(key) is not null;
        return hasHistory && oldBytes <= RecordedChange.MaxValueBytes ? oldBytes : 0;
    }
}
