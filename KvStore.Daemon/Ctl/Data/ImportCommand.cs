using System.CommandLine;
using KvStore.Daemon.Ctl.Data.Input;
using KvStore.Daemon.Ctl.Data.Input.Formats;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`import FILE|-`: writes a file of settings, or the records that `export`, etcd or Consul print.</summary>
internal sealed class ImportCommand : CtlCommand
{
    private readonly Argument<string> _source = Symbols.Operand(
        "FILE|-", "records in JSON, or settings in JSON, YAML, CSV or an env file, optionally gzipped; "
        + "- reads standard input");
    private readonly WriteModeOptions _mode = new();
    private readonly PlanOptions _plan = new();
    private readonly Option<bool> _ifAbsent = Symbols.Flag("--if-absent", "skip keys that already exist; implies --strong");
    private readonly Option<bool> _allowEmpty =
        Symbols.Flag("--allow-empty", "let a keys-only export of etcd overwrite existing values with empty ones");
    private readonly Option<long?> _offset = Symbols.Number("--offset", "BYTES", "resume an interrupted import at this byte offset", 0, long.MaxValue);
    private readonly Option<string?> _prefix = Symbols.Text("--prefix", "PREFIX", "prepend this to every key");

    private readonly Option<ImportFormat?> _format = Symbols.Word<ImportFormat?>(
        "--format", "FORMAT",
        "kvd, etcd or consul for records; json, yaml or csv for settings; env or dotenv for NAME=VALUE lines by the "
        + "rules of systemd or of the dotenv libraries (default: told by the file's name, and by the fields of JSON)",
        "kvd, etcd, consul, json, yaml, csv, env or dotenv",
        (string word, out ImportFormat? format) =>
        {
            format = Enum.GetValues<ImportFormat>().Cast<ImportFormat?>().FirstOrDefault(known => ImportRecords.NameOf(known!.Value) == word);
            return format is not null;
        },
        otherwise: null);

    public ImportCommand() : base("import", "import records or a file of settings", "kvctl import users.jsonl")
    {
        Arguments.Add(_source);
        _format.CompletionSources.Clear();
        _format.CompletionSources.Add([.. Enum.GetValues<ImportFormat>().Select(ImportRecords.NameOf)]);
        AddOptions(_format, _prefix, _mode.Strong, _mode.Fast, _ifAbsent, _allowEmpty, _offset, _mode.Quiet);
        AddOptions(_plan.Plan, _plan.Diff, _plan.ShowSecrets, _plan.Yes);
        Exclusive(_mode.Strong, _mode.Fast);
        Exclusive(_plan.Plan, _offset);
    }

    public override bool NeedsThroughput => true;

    public override bool ServesPrograms => true;

    public override WriteOrigin OriginOf(ParseResult parse) => WriteOrigin.Manual();

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var path = SnapshotPath.Of(parse.GetRequiredValue(_source));
        var ifAbsent = parse.GetValue(_ifAbsent);
        var mode = _mode.Mode(parse, context.Settings.Write, ifAbsent);
        var (format, prefix) = (parse.GetValue(_format), RawArguments.ToBytes(parse.GetValue(_prefix) ?? ""));
        if (InputFormats.HasSettings(format) && parse.GetValue(_offset) is not null)
            throw new UsageException("--offset does not work with settings: import the whole file again");
        _plan.RequirePlanForDiff(parse);
        KeyPrefix.RefuseWildcard(prefix);
        if (path != "-" && Directory.Exists(path)) throw new UsageException($"cannot read '{path}': it is a directory. 'kvctl sync' stores its files");
        Doubt.Collect(ImportDoubts.OfPrefix(parse.GetValue(_prefix) is null ? null : prefix), context);
        context = _mode.OutputOf(parse, context);
        var source = new ImportSource(format, prefix, context)
        {
            Offset = parse.GetValue(_offset) ?? 0,
            AllowsEmpty = parse.GetValue(_allowEmpty),
            CanWritePart = !parse.GetValue(_plan.Plan),
        };
        await using var input = path == "-" ? context.Streams.OpenInput() : SnapshotPath.Open(path);
        await using var client = await context.ConnectToAllAsync();
        await OpenAsync(source, input, path, parse, context);
        if (source.CanWritePart) return await WriteAsync(client, source, prefix, mode, parse, context);
        var detail = _plan.DetailOf(parse, context);
        return await new ImportPlan(client, source, prefix, ifAbsent, context).RunAsync(mode, detail);
    }

    private async Task<int> WriteAsync(
        KvClient client, ImportSource source, byte[] prefix, WriteMode mode, ParseResult parse, CtlContext context)
    {
        var (ifAbsent, startMs) = (parse.GetValue(_ifAbsent), BulkWriter.NowMs(client));
        BulkWriter? writer = null;
        try
        {
            // No later reading may use an earlier time, or it would find records that the stamp has not counted.
            var check = new ImportUndo(client, prefix, mode, ifAbsent, context);
            var undo = await check.PrepareAsync(
                source.CanRepeat ? () => source.ReadAsync(source.Records(() => startMs)) : null);
            await source.CheckAsync(source.Records(() => startMs));

            await using var stamped = await undo.Context.ReconnectAsync(client);
            var records = source.Records(() => Math.Max(startMs, BulkWriter.NowMs(stamped)));
            var move = records.Export is { } export && source.Settings is null
                ? new EtcdMove(client, export, prefix, mode, context) { IsQuiet = parse.GetValue(_mode.Quiet) }
                : null;
            writer = new BulkWriter(stamped, client.KnownTopology!.PartitionCount, mode, ifAbsent, context.Retry, context.Interrupted)
            {
                History = undo.Cost,
                BeforeBatch = move is null ? null : move.RaiseAsync,
                Existing = check.Existing,
            };
            await using (writer)
            {
                return source.Settings is null ? await ImportAsync(source, records, move, ifAbsent, writer, undo)
                    : await ImportSettingsAsync(source, writer, undo);
            }
        }
        catch (KvException e)
        {
            return context.Fail(CtlError.Of(e, isHalfDone: writer is { HasWritten: true }));
        }
    }

    private async Task OpenAsync(ImportSource source, Stream input, string path, ParseResult parse, CtlContext context)
    {
        if (InputFormats.HasSettings(parse.GetValue(_format)) || !source.CanWritePart)
        {
            await source.OpenAsync(input, path);
            return;
        }

        try
        {
            using var progress = new ProgressBar(context, "importing", () => (0, null));
            await source.OpenAsync(await ImportInput.BufferAsync(input, context.Interrupted), path);
        }
        catch (OperationCanceledException)
        {
            context.Say($"kvctl: records written: 0; continue with --offset {source.Offset}");
            throw;
        }
    }

    private static void Print(ImportDocument result, UndoOffer undo) => undo.Context.Print(
        (result with { ChangeId = undo.IdAfter(result.Written) }).Json(), result.Text() + undo.TextAfter(result.Written));

    private static async Task<int> ImportSettingsAsync(ImportSource source, BulkWriter writer, UndoOffer undo)
    {
        if (source.HasVariables && CommandEnvironment.RefusalOfReserved(source.Settings!.Names) is { } reserved)
            undo.Context.Say($"kvctl: {reserved.Message}. For 'kvctl exec', {reserved.Advice}");
        foreach (var put in source.Settings!.Puts) await writer.AddAsync(put, position: 0);
        await writer.CompleteAsync();
        Print(new ImportDocument(writer.Written, writer.Kept), undo);
        return ExitCode.Done;
    }

    /// <summary>Writes all records from an offset on.</summary>
    /// <param name="valueless">Null if records without values need not be held back.</param>
    private static async Task CopyAsync(
        JsonRecordReader reader, ImportSource source, ImportRecords records, ValuelessRecords? valueless,
        BulkWriter writer, EtcdMove? move, CtlContext context)
    {
        var next = await reader.FirstAsync(source.Offset, context.Interrupted);
        for (; next is { } record; next = await reader.NextAsync(context.Interrupted))
        {
            var decoded = records.PutOf(record);
            if (valueless is { Count: > 0 } && !records.LacksEtcdValues)
                await valueless.WriteAsync(WriteCondition.None);
            if (decoded is not { } put) continue;
            if (move is not null) put = await move.OperationOfAsync(put);
            if (valueless is not null && records.LacksEtcdValues) valueless.Hold(put, reader.Position);
            else await writer.AddAsync(put, reader.Position);
        }

        // The end of a long pipe is known only now.
        if (!context.Settings.Insists && reader.Position >= source.Offset
            && source.DoubtOf(reader, records) is { } doubt)
            throw new FormatException($"{doubt.Cause}. {doubt.Remedy}");
        if (valueless is not null) await valueless.WriteAsync(WriteCondition.IfAbsent);
        await writer.CompleteAsync();
    }

    private static async Task<int> ImportAsync(
        ImportSource source, ImportRecords records, EtcdMove? move, bool ifAbsent, BulkWriter writer, UndoOffer undo)
    {
        var (context, input, offset) = (undo.Context, source.Stream, source.Offset);
        var valueless = source.AllowsEmpty || ifAbsent ? null : new ValuelessRecords(writer);
        var reader = records.ReaderOf(input);
        var length = input.CanSeek ? input.Length : 0;
        var canContinue = true;
        try
        {
            using (new ProgressBar(context, "importing", () => (reader.Position, length > 0 ? (double)input.Position / length : null)))
                await CopyAsync(reader, source, records, valueless, writer, move, context);

            canContinue = false;
            if (reader.Position < offset) throw source.BeyondEnd(reader);
            if (valueless is not null && writer.Kept > 0)
                context.Say($"kvctl: all values were empty, so existing keys were kept: {ValuelessRecords.Advice}");
            var done = new ImportDocument(writer.Written, writer.Kept, records.Expired, records.Leased, records.Flagged);
            Print(move is null ? done : await move.FinishAsync(done, reader.HasUnreadLines), undo);
            return valueless is not null && writer.Kept > 0 ? ExitCode.Partial : ExitCode.Done;
        }
        catch (FormatException e)
        {
            await writer.CompleteAsync();
            canContinue = writer.Written + writer.Kept > 0;
            if (!canContinue) throw source.Refusal(e);
            return context.Fail(
                new RequestError(KvError.BadFile, e.Message, Outcome.None) { IsHalfDone = writer.HasWritten });
        }
        catch (UsageException)
        {
            canContinue = false;
            throw;
        }
        finally
        {
            if (canContinue)
            {
                var next = await writer.SettleAsync(valueless?.Position ?? Math.Max(offset, reader.Position));
                if (writer.HasWritten) undo.SayAfterFailure();
                context.Say($"kvctl: records written: {writer.Written}; continue with --offset {next}");
            }
        }
    }
}
