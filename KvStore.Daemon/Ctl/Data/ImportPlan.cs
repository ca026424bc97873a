using KvStore.Daemon.Ctl.Data.Input;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`import --plan`: lists the records that an import would change.</summary>
internal sealed class ImportPlan(KvClient client, ImportSource source, byte[] prefix, bool ifAbsent, CtlContext context)
{
    public async Task<int> RunAsync(WriteMode mode, PlanDetail detail)
    {
        var records = source.Records(() => BulkWriter.NowMs(client));
        var wanted = await LoadAsync(records);
        if (records.Export is { } export)
            await new EtcdMove(client, export, prefix, WriteMode.Strong, context).PlanAsync();
        var plan = new KeyPlan(detail) { ReplacesLeased = true };
        await plan.ReadAsync(client, wanted.Select(put => put.Key), context);
        var replaces = !ifAbsent && (source.AllowsEmpty || !records.LacksEtcdValues);
        foreach (var put in wanted) plan.Want(put, replaces);
        var result = PlanDocument.Of(plan, isPlan: true);
        context.Print(result.Json(), result.Text());

        // The plan ends as the import would.
        await new ImportUndo(client, prefix, mode, ifAbsent, context).PrepareAsync(wanted.ToAsyncEnumerable);
        return ExitCode.Done;
    }

    private async Task<IReadOnlyCollection<WriteOperation>> LoadAsync(ImportRecords records)
    {
        if (source.Settings is { } settings) return settings.Puts;
        try
        {
            var wanted = new WantedRecords();
            await foreach (var put in source.ReadAsync(records)) wanted.Add(put);
            return wanted.Puts;
        }
        catch (FormatException e)
        {
            throw new KvException(KvError.BadFile, e.Message);
        }
    }
}
