using KvStore.Daemon.Ctl.Data.Documents;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Measurement;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>
/// `delete --prefix`: lists the keys, because the command's stamp needs their number, and deletes them in batches. It is
/// not atomic, because the keys are in many partitions.
/// </summary>
internal sealed class PrefixDeletion(byte[] prefix, WriteMode mode, bool asks, CtlContext context)
{
    private readonly List<BulkWriter> _writers = [];
    private UndoOffer? _undo;

    private long Deleted => _writers.Sum(writer => writer.Written);

    public async Task<int> RunAsync()
    {
        await Confirmation.WarnAsync(context, prefix[^1] == '*' ? null : KeyPrefix.OpenEndOf(prefix, []), asks);
        await Confirmation.AskAfterFallbackAsync(context, $"Delete all keys under '{KeyText.Display(prefix)}'");
        try
        {
            await using var client = await context.ConnectToAllAsync();
            var undo = await DeleteAllAsync(client);
            context.Print(DeleteDocument.Json(prefix, Deleted, undo.IdAfter(Deleted)), DeleteDocument.Text(Deleted) + undo.TextAfter(Deleted));
            if (Deleted == 0 && prefix[^1] == '*') context.Say("kvctl: --prefix takes no wildcards: leave out the *");
            return ExitCode.Done;
        }
        catch (Exception stopped) when (stopped is KvException or OperationCanceledException)
        {
            var isHalfDone = _writers.Exists(writer => writer.HasWritten);
            var code = stopped is KvException failure ? context.Fail(CtlError.Of(failure, isHalfDone), requested: mode.Name()) : ExitCode.Interrupted;
            if (!isHalfDone) return code;
            context.Say($"kvctl: records deleted: at least {HumanText.Count(Deleted)}; repeat the command to delete the rest");
            _undo?.SayAfterFailure();
            return code;
        }
    }

    private async Task<UndoOffer> DeleteAllAsync(KvClient client)
    {
        var history = await HistoryCost.AskAsync(client, prefix, context);
        var consistency = mode == WriteMode.Strong ? ReadConsistency.Quorum : ReadConsistency.Local;
        var request = new ScanRequest { Consistency = consistency, Prefix = prefix, KeysOnly = true, LimitRecords = Limits.ScanRecords };
        await using var records = context.ScanAsync(client, request).SelectMany(page => page.Records).GetAsyncEnumerator();

        // No history records a key with a lease, so the stamp must not count it.
        List<ReadOnlyMemory<byte>> keys = [], leased = [];
        while (keys.Count <= ChangeStamp.MaxKeys && await records.MoveNextAsync())
            (records.Current.Lease == 0 || leased.Count == ChangeStamp.MaxKeys ? keys : leased).Add(records.Current.Key);

        _undo = new UndoOffer(context, client.KnownTopology!, prefix, history.Reply, keys);
        var isRecorded = history.Reply is { ClockMs: > 0, Policies.IsEmpty: false };
        if (keys.Count > 0)
        {
            await Confirmation.WarnAsync(context, _undo.Warning ?? (isRecorded ? await RiskOfAsync(client, _undo) : null), asks);
            await using var stamped = await _undo.Context.ReconnectAsync(client);
            await DeleteAsync(stamped, keys, keys.Count > ChangeStamp.MaxKeys ? records : null);
        }

        await DeleteAsync(client, leased, null);
        return _undo;

        async Task DeleteAsync(KvClient through, List<ReadOnlyMemory<byte>> listed, IAsyncEnumerator<ScanRecord>? rest)
        {
            await using var writer = new BulkWriter(
                through, client.KnownTopology!.PartitionCount, mode, keepsExisting: false, context.Retry, context.Interrupted)
            {
                History = history,
            };
            _writers.Add(writer);
            foreach (var key in listed) await writer.AddAsync(new WriteOperation(WriteKind.Delete, key), position: 0);
            while (rest is not null && await rest.MoveNextAsync())
                await writer.AddAsync(new WriteOperation(WriteKind.Delete, rest.Current.Key), position: 0);
            await writer.CompleteAsync();
        }
    }

    private async Task<string?> RiskOfAsync(KvClient client, UndoOffer undo)
    {
        try
        {
            var sizes = await SizeSurvey.RunAsync(client, prefix, limit: 1, separator: null, context.Interrupted);
            var largest = sizes.LargestKeys.Select(key => key.ValueBytes).DefaultIfEmpty().Max();
            return undo.WarningFor(sizes.Total.Keys, sizes.Total.Bytes, largest);
        }
        catch (KvException failure) when (failure.Code != KvError.Cancelled)
        {
            return $"it is unknown whether the history can keep these keys: {failure.Message}";
        }
    }
}
