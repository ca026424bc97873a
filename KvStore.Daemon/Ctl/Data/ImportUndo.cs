using KvStore.Daemon.Ctl.Data.Queries;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>
/// Gives an import its undo, before it writes. A large import that replaces nothing needs none, and is written as a
/// program would. An import that would replace a value for good is refused.
/// </summary>
/// <param name="prefix">The start of all keys.</param>
/// <param name="keepsExisting">Whether it writes only keys without a record.</param>
internal sealed class ImportUndo(KvClient client, byte[] prefix, WriteMode mode, bool keepsExisting, CtlContext context)
{
    /// <summary>
    /// The keys that an import of absent keys has found, so that its stamp counts only the others. It must not write
    /// them, even if they are deleted meanwhile: a stamp's count is never too low.
    /// </summary>
    public HashSet<ReadOnlyMemory<byte>>? Existing { get; private set; }

    /// <param name="read">Reads all records from the start. Null if the input can be read only once.</param>
    /// <exception cref="Daemon.Input.UsageException">It would destroy a value that no undo brings back.</exception>
    public async Task<UndoOffer> PrepareAsync(Func<IAsyncEnumerable<WriteOperation>>? read)
    {
        if (!context.Settings.WriteOrigin.IsManual) return await LoadAsync();
        if (read is null) return await UnseenAsync();
        var (sizes, scope, bytes) = await SizesAsync(read());
        var isLarge = bytes > UndoOffer.MaxLoadBytes;
        if (sizes.Count == 0 || (isLarge && keepsExisting)) return await LoadAsync();
        if (sizes.Count > ChangeStamp.MaxKeys)
        {
            await RefuseLossAsync(read, scope, UndoLack.TooManyKeys);
            return await LoadAsync();
        }

        var writes = sizes.Select(size => new KeyWrite(size.Key, size.Value)).ToList();
        if (await HasKeysAsync(scope)) writes = await KeyWrite.MeasureAsync(writes, mode, client, context);
        if (isLarge && writes.TrueForAll(write => write.OldBytes is null)) return await LoadAsync();
        if (keepsExisting)
        {
            Existing = writes.Where(write => write.OldBytes is not null).Select(write => write.Key)
                .ToHashSet(KeyComparer.Instance);
            writes.RemoveAll(write => write.OldBytes is not null);
        }

        if (!isLarge && writes.Exists(write => write.OldBytes is not null)) await RefuseDisclosureAsync(read(), writes);
        var history = await HistoryCost.AskAsync(client, scope, context, anyKey: sizes.Keys.First());
        var undo = new UndoOffer(context, client.KnownTopology!, scope, history, writes);
        if (context.Settings.Insists) Doubt.Refuse(undo.Loss, context);
        else if (undo.Loss is not null) await RefuseLossAsync(read, scope, undo.Lack!);
        return undo;
    }

    /// <summary>
    /// Returns the size of each key's value, of one key more than a stamp allows, and their common prefix.
    /// </summary>
    private static async Task<(Dictionary<ReadOnlyMemory<byte>, int> Sizes, byte[] Scope, long Bytes)> SizesAsync(
        IAsyncEnumerable<WriteOperation> puts)
    {
        var (sizes, bytes) = (new Dictionary<ReadOnlyMemory<byte>, int>(KeyComparer.Instance), 0L);
        ReadOnlyMemory<byte> scope = default;
        await foreach (var put in puts)
        {
            scope = sizes.Count == 0 ? put.Key.ToArray() : RecordedCommand.CommonPrefix(scope, put.Key);
            if (sizes.Count <= ChangeStamp.MaxKeys) sizes[put.Key.ToArray()] = put.Value.Length;
            bytes += put.Key.Length + put.Value.Length;
        }

        return (sizes, scope.ToArray(), bytes);
    }

    private async Task RefuseDisclosureAsync(IAsyncEnumerable<WriteOperation> puts, List<KeyWrite> writes)
    {
        var stored = writes.Where(write => write.OldBytes > 0).Select(write => write.Key)
            .ToHashSet(KeyComparer.Instance);
        var replacing = await puts.Where(put => stored.Contains(put.Key))
            .Select(put => new WriteOperation(WriteKind.Put, put.Key.ToArray(), put.Value.ToArray())).ToListAsync();
        await EncryptedKey.CheckAsync(client, replacing, mode, context);
    }

    private async Task<UndoOffer> LoadAsync() =>
        UndoOffer.ForLoad(context, client.KnownTopology!, await HistoryCost.AskAsync(client, prefix, context));

    private async Task<UndoOffer> UnseenAsync()
    {
        var doubt = new Doubt(
            "the input is too long to compare first, so this command may replace values, and has no undo",
            "Import it from a file, add --if-absent to keep existing keys", "proceed without an undo");
        if (!keepsExisting && !context.Settings.Insists && await HasKeysAsync(prefix)) Doubt.Refuse(doubt, context);
        return await LoadAsync();
    }

    /// <summary>To write the value that a key has already destroys nothing, so an import can be repeated.</summary>
    private async Task RefuseLossAsync(Func<IAsyncEnumerable<WriteOperation>> read, byte[] scope, UndoLack lack)
    {
        if (context.Settings.Insists || !await HasKeysAsync(scope)) return;
        await foreach (var some in read().Select(WrittenValue.Of).Chunk(Limits.GetKeys))
        {
            if (await WrittenValue.FirstReplacingAsync(some, mode, client, context) is { } key)
                Doubt.Refuse(UndoOffer.LossOf(key, lack), context);
        }
    }

    private async Task<bool> HasKeysAsync(byte[] under)
    {
        var request = new ScanRequest
        {
            Consistency = KeyWrite.ConsistencyOf(mode),
            Prefix = under,
            KeysOnly = true,
            LimitRecords = 1,
        };
        try
        {
            return await context.ScanAsync(client, request).AnyAsync(page => page.Records.Count > 0);
        }
        catch (KvException denied) when (denied.Code == KvError.Unauthorized)
        {
            // A token may write some keys without a right to their common prefix.
            return true;
        }
    }
}
