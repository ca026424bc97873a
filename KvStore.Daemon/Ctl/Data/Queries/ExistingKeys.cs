using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data.Queries;

/// <summary>
/// Finds the keys that `import --if-absent` keeps, so that its stamp counts only the others. The import must not write
/// them, even if they are deleted meanwhile: a stamp's count is never too low.
/// </summary>
internal static class ExistingKeys
{
    /// <summary>Each of the records that are read together may have 16 MiB.</summary>
    private const int AtOnce = 32;

    /// <summary>Removes the keys that have a record, and returns them. Null for an import without a stamp.</summary>
    /// <param name="prefix">The start of all keys.</param>
    public static async Task<HashSet<ReadOnlyMemory<byte>>?> TakeFromAsync(
        HashSet<ReadOnlyMemory<byte>>? keys, byte[] prefix, KvClient client, CtlContext context)
    {
        if (keys is not { Count: > 0 and <= ChangeStamp.MaxKeys }) return null;
        var existing = new HashSet<ReadOnlyMemory<byte>>(KeyComparer.Instance);
        if (!await OverwriteWarning.MayHaveKeysAsync(client, prefix, WriteMode.Strong, context)) return existing;
        try
        {
            foreach (var some in keys.Chunk(AtOnce))
            {
                var reads = await client.GetManyAsync(some, ReadOptions.Quorum, context.Interrupted);
                existing.UnionWith(some.Where((_, place) => reads[place].Found));
                if (reads.Any(read => read.Error != KvError.None)) break;
            }
        }
        catch (KvException) when (!context.Interrupted.IsCancellationRequested)
        {
            // The other keys stay counted. Their writes have conditions, and are repeated during an outage.
        }

        keys.ExceptWith(existing);
        return existing;
    }
}
