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

    /// <summary>The sizes of the large values that the command replaces.</summary>
    private Dictionary<ReadOnlyMemory<byte>, int> LargeSizes { get; init; } = [];

    /// <param name="anyKey">A key to ask about if the token may not read all of the prefix.</param>
    public static async Task<HistoryCost> AskAsync(
        KvClient client, byte[] prefix, CtlContext context, ReadOnlyMemory<byte> anyKey = default)
    {
        try
        {
            var reader = await client.HistoryReaderAsync(context.Interrupted, context.Settings.WriteOrigin.IsManual);
            var reply = await reader.PoliciesAsync(prefix.AsMemory(..Math.Min(prefix.Length, Limits.KeyBytes)));
            return new HistoryCost(reply.Policies) { Reply = reply };
        }
        catch (KvException denied) when (denied.Code == KvError.Unauthorized && !anyKey.IsEmpty)
        {
            return await AskAsync(client, anyKey.ToArray(), context);
        }
        catch (KvException failure) when (failure.Code != KvError.Cancelled)
        {
            // A fast write needs no primary.
            return new HistoryCost(null);
        }
    }

    /// <summary>Returns the cost of some writes. The manual policy counts only if they are manual.</summary>
    public HistoryCost For(WriteOrigin origin, IEnumerable<KeyWrite> writes) => new(policies?.For(origin.IsManual))
    {
        Reply = Reply,
        LargeSizes = writes.Where(write => write.OldBytes > RecordedChange.MaxValueBytes)
            .ToDictionary(write => write.Key, write => write.OldBytes!.Value, KeyComparer.Instance),
    };

    /// <param name="oldBytes">The size of the key's value, if the writer knows it.</param>
    public int Of(ReadOnlyMemory<byte> key, int? oldBytes = null)
    {
        if (policies is not null && policies.Find(key.Span) is null) return 0;
        var bytes = oldBytes ?? LargeSizes.GetValueOrDefault(key, RecordedChange.MaxValueBytes);
        return bytes > RecordedChange.MaxValueBytes && Reply is { LargeBytes: 0 } ? 0 : bytes;
    }
}
