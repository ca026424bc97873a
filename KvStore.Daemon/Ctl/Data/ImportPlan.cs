using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Data.Input;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`import --plan`: lists the records that an import would change.</summary>
internal sealed class ImportPlan(ImportFormat? format, byte[] prefix, bool ifAbsent, bool allowsEmpty, CtlContext context)
{
    public async Task<int> RunAsync(Stream input, PlanDetail detail)
    {
        await using var client = await context.ConnectToAllAsync();
        var records = new ImportRecords(format, prefix, () => BulkWriter.NowMs(client));
        var wanted = await LoadAsync(input, records);
        if (records.Export is { } export)
            await new EtcdMove(client, export, prefix, WriteMode.Strong, context).PlanAsync();
        var plan = new KeyPlan(detail) { ReplacesLeased = true };
        await plan.ReadAsync(client, wanted.Select(put => put.Key), context);
        foreach (var put in wanted) plan.Want(put, replaces: !ifAbsent && (allowsEmpty || !records.LacksEtcdValues));
        var result = PlanDocument.Of(plan, isPlan: true);
        context.Print(result.Json(), result.Text());
        return ExitCode.Done;
    }

    private async Task<IReadOnlyCollection<WriteOperation>> LoadAsync(Stream input, ImportRecords records)
    {
        JsonRecordReader? reader = null;
        try
        {
            if (format is ImportFormat.Env or ImportFormat.Dotenv)
            {
                var dialect = format == ImportFormat.Dotenv ? EnvironmentDialect.Dotenv : EnvironmentDialect.Env;
                var puts = await EnvironmentRecords.LoadAsync(
                    input, prefix, dialect, doubt => context.Say($"kvctl: {doubt}"), findsSecrets: false, context.Interrupted);
                return [.. puts.Values];
            }

            var wanted = new WantedRecords();
            reader = records.ReaderOf(input);
            for (var next = await reader.FirstAsync(0, context.Interrupted); next is { } record; next = await reader.NextAsync(context.Interrupted))
                if (records.PutOf(record) is { } put) wanted.Add(put);
            if (reader.Position == 0 && records.NeedsInput) throw new FormatException("the input is empty, so the export has probably failed");
            return wanted.Puts;
        }
        catch (FormatException e)
        {
            throw new KvException(KvError.BadFile, e.Message) { Advice = FormatGuess.AdviceFor(reader?.Head ?? "", expectsJson: true) ?? "" };
        }
    }
}
