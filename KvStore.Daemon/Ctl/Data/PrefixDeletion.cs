using KvStore.Daemon.Ctl.Data.Documents;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Measurement;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`delete --prefix`: scans the keys, and deletes them in batches. It is not atomic, because the keys are in many partitions.</summary>
internal static class PrefixDeletion
{
    public static async Task<int> RunAsync(byte[] prefix, WriteMode mode, bool asks, CtlContext context)
    {
        await Confirmation.WarnAsync(context, prefix[^1] == '*' ? null : KeyPrefix.OpenEndOf(prefix, []), asks);
        await Confirmation.AskAfterFallbackAsync(context, $"Delete all keys under '{KeyText.Display(prefix)}'");
        BulkWriter? writer = null;
        try
        {
            await using var client = await context.ConnectToAllAsync();
            var partitions = client.KnownTopology!.PartitionCount;
            var history = await HistoryCost.AskAsync(client, prefix, context);
            var undo = new UndoHint(prefix, history.Reply);
            if (undo.IsRecorded) await Confirmation.WarnAsync(context, await RiskOfAsync(client, prefix, undo, context), asks);
            writer = new BulkWriter(client, partitions, mode, keepsExisting: false, context.Retry, context.Interrupted)
            {
                History = history,
                Undo = undo,
            };
            await using (writer)
                await DeleteAsync(client, prefix, mode == WriteMode.Strong ? ReadConsistency.Quorum : ReadConsistency.Local, writer, context);
            context.Print(DeleteDocument.Json(prefix, writer.Written), DeleteDocument.Text(writer.Written) + undo.Text);
            if (writer.Written == 0 && prefix[^1] == '*') context.Say("kvctl: --prefix takes no wildcards: leave out the *");
            return ExitCode.Done;
        }
        catch (Exception stopped) when (stopped is KvException or OperationCanceledException)
        {
            var isHalfDone = writer is { HasWritten: true };
            var code = stopped is KvException failure ? context.Fail(CtlError.Of(failure, isHalfDone), requested: mode.Name()) : ExitCode.Interrupted;
            if (isHalfDone) context.Say($"kvctl: records deleted: at least {HumanText.Count(writer!.Written)}; repeat the command to delete the rest");
            return code;
        }
    }

    private static async Task<string?> RiskOfAsync(KvClient client, byte[] prefix, UndoHint undo, CtlContext context)
    {
        try
        {
            var sizes = await SizeSurvey.RunAsync(client, prefix, limit: 1, separator: null, context.Interrupted);
            var largest = sizes.LargestKeys.Select(key => key.ValueBytes).DefaultIfEmpty().Max();
            return undo.RiskOf(sizes.Total.Keys, sizes.Total.Bytes, largest, client.KnownTopology!.Members.Count);
        }
        catch (KvException failure) when (failure.Code != KvError.Cancelled)
        {
            return $"it is unknown whether the history can keep these keys: {failure.Message}";
        }
    }

    private static async Task DeleteAsync(KvClient client, byte[] prefix, ReadConsistency consistency, BulkWriter writer, CtlContext context)
    {
        var request = new ScanRequest { Consistency = consistency, Prefix = prefix, KeysOnly = true, LimitRecords = Limits.ScanRecords };
        await foreach (var page in context.ScanAsync(client, request))
            foreach (var record in page.Records) await writer.AddAsync(new WriteOperation(WriteKind.Delete, record.Key), position: 0);
        await writer.CompleteAsync();
    }
}
