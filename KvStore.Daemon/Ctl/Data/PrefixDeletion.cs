using KvStore.Daemon.Ctl.Data.Documents;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>
/// `delete --prefix`: lists the keys, because the command's stamp needs their number, and deletes them in batches. It is
/// not atomic, because the keys are in many partitions. Held locks stay.
/// </summary>
internal sealed class PrefixDeletion(byte[] prefix, WriteMode mode, CtlContext context)
{
    private BulkWriter? _writer;
    private byte[]? _firstLock;
    private long _locks;
    private UndoOffer? _undo;

    private long Deleted => _writer?.Written ?? 0;

    public async Task<int> RunAsync()
    {
        try
        {
            await using var client = await context.ConnectToAllAsync();
            await KeyPrefix.CheckDeletionAsync(client, prefix, context);
            var undo = await DeleteAllAsync(client);
            var text = DeleteDocument.Text(Deleted) + undo.TextAfter(Deleted);
            context.Print(DeleteDocument.Json(prefix, Deleted, undo.IdAfter(Deleted)), text);
            if (_firstLock is null) return ExitCode.Done;
            var more = _locks > 1 ? $" and {HumanText.Count(_locks - 1)} more" : "";
            context.Say($"kvctl: kept the held lock '{KeyText.Display(_firstLock)}'{more}. "
                + ErrorReply.HeldLockAdvice);
            return ExitCode.Partial;
        }
        catch (Exception stopped) when (stopped is KvException or OperationCanceledException)
        {
            var isHalfDone = _writer is { HasWritten: true };
            var code = stopped is KvException failure ? context.Fail(CtlError.Of(failure, isHalfDone), requested: mode.Name()) : ExitCode.Interrupted;
            if (!isHalfDone) return code;
            context.Say($"kvctl: records deleted: at least {HumanText.Count(Deleted)}; repeat the command to delete the rest");
            _undo?.SayAfterFailure();
            return code;
        }
    }

    private async Task<UndoOffer> DeleteAllAsync(KvClient client)
    {
        var consistency = KeyWrite.ConsistencyOf(mode);
        var request = new ScanRequest { Consistency = consistency, Prefix = prefix, KeysOnly = true, LimitRecords = Limits.ScanRecords };
        await using var records = context.ScanAsync(client, request).SelectMany(page => page.Records).GetAsyncEnumerator();

        // No history records a key with a lease, so the stamp does not count it. Its deletion then needs a condition,
        // because a program may replace it by a plain record.
        var leasedRoom = mode == WriteMode.Strong && context.Settings.WriteOrigin.IsManual ? ChangeStamp.MaxKeys : 0;
        var (keys, leased) = (new List<ReadOnlyMemory<byte>>(), new List<WriteOperation>());
        while (keys.Count <= ChangeStamp.MaxKeys && await records.MoveNextAsync())
        {
            var record = records.Current;
            if (record.Lease == 0 || leased.Count == leasedRoom) keys.Add(record.Key);
            else leased.Add(DeletionOf(record.Key) with { Condition = WriteCondition.IfRevision(record.Revision) });
        }

        var writes = keys.ConvertAll(key => new KeyWrite(key, NewBytes: 0, OldBytes: 0));
        if (context.Settings.WriteOrigin.IsManual && keys.Count <= ChangeStamp.MaxKeys)
            writes = await KeyWrite.MeasureAsync(writes, mode, client, context);
        var history = await HistoryCost.AskAsync(client, prefix, context);
        _undo = new UndoOffer(context, client.KnownTopology!, prefix, history, writes);
        Doubt.Refuse(_undo.Loss, context);

        await using var stamped = await _undo.Context.ReconnectAsync(client);
        await using var writer = new BulkWriter(
            stamped, client.KnownTopology!.PartitionCount, mode, keepsExisting: false, context.Retry, context.Interrupted)
        {
            History = _undo.Cost,
            OnLock = key =>
            {
                if (Interlocked.Increment(ref _locks) == 1) _firstLock = key;
            },
        };
        _writer = writer;
        foreach (var deletion in keys.Select(DeletionOf).Concat(leased)) await writer.AddAsync(deletion, position: 0);
        while (keys.Count > ChangeStamp.MaxKeys && await records.MoveNextAsync())
            await writer.AddAsync(DeletionOf(records.Current.Key), position: 0);
        await writer.CompleteAsync();
        return _undo;
    }

    private static WriteOperation DeletionOf(ReadOnlyMemory<byte> key) => new(WriteKind.Delete, key);
}
