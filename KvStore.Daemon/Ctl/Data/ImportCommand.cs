using System.CommandLine;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Data.Input;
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
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`import FILE|-`: writes records that `export`, etcd or Consul have printed. If two have the same key, the later one wins.</summary>
internal sealed class ImportCommand : CtlCommand
{
    private readonly Argument<string> _source = Symbols.Operand(
        "FILE|-", "records as JSON lines or a JSON array, or an environment file, optionally gzipped; - reads standard input");
    private readonly WriteModeOptions _mode = new();
    private readonly PlanOptions _plan = new();
    private readonly Option<bool> _ifAbsent = Symbols.Flag("--if-absent", "skip keys that already exist; implies --strong");
    private readonly Option<bool> _allowEmpty =
        Symbols.Flag("--allow-empty", "let a keys-only export of etcd overwrite existing values with empty ones");
    private readonly Option<long?> _offset = Symbols.Number("--offset", "BYTES", "resume an interrupted import at this byte offset", 0, long.MaxValue);
    private readonly Option<string?> _prefix = Symbols.Text("--prefix", "PREFIX", "prepend this to every key");

    private readonly Option<ImportFormat?> _format = Symbols.Word<ImportFormat?>(
        "--format", "FORMAT",
        "kvd, etcd or consul for JSON (default: detected from the fields); "
        + "env or dotenv for NAME=VALUE lines by the rules of systemd or of the dotenv libraries",
        "kvd, etcd, consul, env or dotenv",
        (string word, out ImportFormat? format) =>
        {
            format = Enum.GetValues<ImportFormat>().Cast<ImportFormat?>().FirstOrDefault(known => ImportRecords.NameOf(known!.Value) == word);
            return format is not null;
        },
        otherwise: null);

    public ImportCommand() : base("import", "import records from kvd, etcd, Consul or env files", "kvctl import users.jsonl")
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
        var isEnv = format is ImportFormat.Env or ImportFormat.Dotenv;
        if (isEnv && parse.GetValue(_offset) is not null)
            throw new UsageException("--offset does not work with --format env or dotenv: import the whole file again");
        _plan.RequirePlanForDiff(parse);
        KeyPrefix.RefuseWildcard(prefix);
        if (path != "-" && Directory.Exists(path)) throw new UsageException($"cannot read '{path}': it is a directory. 'kvctl sync' stores its files");
        context = _mode.OutputOf(parse, context);
        await using var input = path == "-" ? context.Streams.OpenInput() : SnapshotPath.Open(path);
        if (parse.GetValue(_plan.Plan))
            return await new ImportPlan(format, prefix, ifAbsent, parse.GetValue(_allowEmpty), context).RunAsync(input, _plan.DetailOf(parse, context));
        await ConfirmAsync(parse.GetValue(_prefix) is null ? null : prefix, !parse.GetValue(_plan.Yes), context);
        return await WriteAsync(input, prefix, mode, parse, context);
    }

    private async Task<int> WriteAsync(Stream source, byte[] prefix, WriteMode mode, ParseResult parse, CtlContext context)
    {
        var (format, ifAbsent) = (parse.GetValue(_format), parse.GetValue(_ifAbsent));
        BulkWriter? writer = null;
        try
        {
            await using var client = await context.ConnectToAllAsync();
            var input = context.Settings.WriteOrigin.IsManual ? await BufferAsync(source, parse, context) : source;
            var (startMs, start) = (BulkWriter.NowMs(client), input.CanSeek ? input.Position : 0);
            var check = new ImportUndo(client, prefix, mode, ifAbsent, context);
            var undo = await check.PrepareAsync(input.CanSeek ? ReadFromStart : null);
            if (input.CanSeek) input.Position = start;

            await using var stamped = await undo.Context.ReconnectAsync(client);
            var records = new ImportRecords(format, prefix, () => Math.Max(startMs, BulkWriter.NowMs(stamped)));
            var move = records.Export is { } export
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
                return format is ImportFormat.Env or ImportFormat.Dotenv
                    ? await ImportVariablesAsync(input, prefix, format == ImportFormat.Dotenv, writer, undo)
                    : await ImportAsync(input, records, move, parse, writer, undo);
            }

            IAsyncEnumerable<WriteOperation> ReadFromStart()
            {
                input.Position = start;
                return PutsAsync(input, prefix, startMs, parse, context);
            }
        }
        catch (KvException e)
        {
            return context.Fail(CtlError.Of(e, isHalfDone: writer is { HasWritten: true }));
        }
    }

    private async Task<Stream> BufferAsync(Stream source, ParseResult parse, CtlContext context)
    {
        try
        {
            using var progress = new ProgressBar(context, "importing", () => (0, null));
            return await ImportInput.BufferAsync(source, context.Interrupted);
        }
        catch (OperationCanceledException) when (parse.GetValue(_format) is not (ImportFormat.Env or ImportFormat.Dotenv))
        {
            context.Say($"kvctl: records written: 0; continue with --offset {parse.GetValue(_offset) ?? 0}");
            throw;
        }
    }

    /// <summary>Reads the records that the import will write. It ends silently where the import reports an error.</summary>
    /// <param name="nowMs">The time by which records have expired. The import must not use an earlier one.</param>
    private async IAsyncEnumerable<WriteOperation> PutsAsync(
        Stream input, byte[] prefix, ulong nowMs, ParseResult parse, CtlContext context)
    {
        await using var puts = ReadAsync().GetAsyncEnumerator();
        while (await HasNextAsync()) yield return puts.Current;

        async ValueTask<bool> HasNextAsync()
        {
            try
            {
                return await puts.MoveNextAsync();
            }
            catch (FormatException)
            {
                return false;
            }
        }

        async IAsyncEnumerable<WriteOperation> ReadAsync()
        {
            var format = parse.GetValue(_format);
            if (format is ImportFormat.Env or ImportFormat.Dotenv)
            {
                var dialect = format == ImportFormat.Dotenv ? EnvironmentDialect.Dotenv : EnvironmentDialect.Env;
                var all = await EnvironmentRecords.LoadAsync(
                    input, prefix, dialect, _ => { }, findsSecrets: false, context.Interrupted);
                foreach (var put in all.Values) yield return put;
                yield break;
            }

            var records = new ImportRecords(format, prefix, () => nowMs);
            var reader = records.ReaderOf(input);
            var next = await reader.FirstAsync(parse.GetValue(_offset) ?? 0, context.Interrupted);
            for (; next is { } record; next = await reader.NextAsync(context.Interrupted))
                if (records.PutOf(record) is { } put) yield return put;
        }
    }

    private static async Task ConfirmAsync(byte[]? prefix, bool asks, CtlContext context)
    {
        var doubt = prefix is [] ? "--prefix is empty, so the keys stay as in the input. If you mean that, leave it out" : KeyPrefix.GapOf(prefix);
        await Confirmation.WarnAsync(context, doubt, asks);
        if (KeyPrefix.EndsWithinName(prefix) && !EtcdKeys.Prefix.SequenceEqual(prefix))
            context.Say($"kvctl: the prefix does not end with a separator such as /, so the keys look like '{KeyText.Display(prefix)}NAME'");
    }

    private static void Print(ImportDocument result, UndoOffer undo) => undo.Context.Print(
        (result with { ChangeId = undo.IdAfter(result.Written) }).Json(), result.Text() + undo.TextAfter(result.Written));

    private static string AdviceFor(ImportFormat? format) => format switch
    {
        ImportFormat.Etcd => "the input must be the output of 'etcdctl get -w json'",
        ImportFormat.Consul => "the input must be the output of 'consul kv export'",
        _ => "",
    };

    private static async Task<int> ImportVariablesAsync(
        Stream input, byte[] prefix, bool isDotenv, BulkWriter writer, UndoOffer undo)
    {
        var context = undo.Context;
        try
        {
            var dialect = isDotenv ? EnvironmentDialect.Dotenv : EnvironmentDialect.Env;
            var puts = await EnvironmentRecords.LoadAsync(
                input, prefix, dialect, doubt => context.Say($"kvctl: {doubt}"), findsSecrets: false, context.Interrupted);
            if (puts.Count == 0) context.Say("kvctl: the input has no variables");
            if (CommandEnvironment.RefusalOfReserved(puts.Keys) is { } reserved)
                context.Say($"kvctl: {reserved.Message}. For 'kvctl exec', {reserved.Advice}");
            foreach (var put in puts.Values) await writer.AddAsync(put, position: 0);
        }
        catch (FormatException e)
        {
            return context.Fail(new RequestError(KvError.BadFile, e.Message, Outcome.None) { Advice = "nothing was written" });
        }

        await writer.CompleteAsync();
        Print(new ImportDocument(writer.Written, writer.Kept), undo);
        return ExitCode.Done;
    }

    /// <summary>Writes all records from an offset on.</summary>
    /// <param name="valueless">Null if records without values need not be held back.</param>
    private static async Task CopyAsync(
        JsonRecordReader reader, long offset, ImportRecords records, ValuelessRecords? valueless, BulkWriter writer,
        EtcdMove? move, CancellationToken interrupted)
    {
        var next = await reader.FirstAsync(offset, interrupted);
        for (; next is { } record; next = await reader.NextAsync(interrupted))
        {
            var decoded = records.PutOf(record);
            if (valueless is { Count: > 0 } && !records.LacksEtcdValues)
                await valueless.WriteAsync(WriteCondition.None);
            if (decoded is not { } put) continue;
            if (move is not null) put = await move.OperationOfAsync(put);
            if (valueless is not null && records.LacksEtcdValues) valueless.Hold(put, reader.Position);
            else await writer.AddAsync(put, reader.Position);
        }

        if (valueless is not null) await valueless.WriteAsync(WriteCondition.IfAbsent);
        await writer.CompleteAsync();
    }

    private async Task<int> ImportAsync(
        Stream input, ImportRecords records, EtcdMove? move, ParseResult parse, BulkWriter writer, UndoOffer undo)
    {
        var context = undo.Context;
        var (offset, allowsEmpty) = (parse.GetValue(_offset) ?? 0, parse.GetValue(_allowEmpty));
        var valueless = allowsEmpty || parse.GetValue(_ifAbsent) ? null : new ValuelessRecords(writer);
        var reader = records.ReaderOf(input);
        var length = input.CanSeek ? input.Length : 0;
        var canContinue = true;
        try
        {
            using (new ProgressBar(context, "importing", () => (reader.Position, length > 0 ? (double)input.Position / length : null)))
                await CopyAsync(reader, offset, records, valueless, writer, move, context.Interrupted);

            canContinue = false;
            if (reader.Position < offset)
                throw new UsageException($"--offset {offset}: the input has only {reader.Position} bytes, so it is not the one whose import stopped there");
            if (reader.Position == 0 && records.NeedsInput) throw new FormatException("the input is empty, so the export has probably failed");
            if (reader.IsEtcdResponsePartial) context.Say("kvctl: etcd has more keys than the input holds (\"more\": true): export them again without --limit");
            if (records.LacksEtcdValues && !allowsEmpty && (writer.Written > 1 || writer.Kept > 0))
                context.Say($"kvctl: all values were empty, so existing keys were kept: {ValuelessRecords.Advice}");
            if (records.LooksLikeConsul)
                context.Say("kvctl: all values look like base64, but are stored as text. --format consul decodes them");
            var done = new ImportDocument(writer.Written, writer.Kept, records.Expired, records.Leased, records.Flagged);
            Print(move is null ? done : await move.FinishAsync(done, reader.HasUnreadLines), undo);
            return valueless is not null && writer.Kept > 0 ? ExitCode.Partial : ExitCode.Done;
        }
        catch (FormatException e)
        {
            await writer.CompleteAsync();
            canContinue = writer.Written + writer.Kept > 0;
            var advice = FormatGuess.AdviceFor(reader.Head, expectsJson: true) ?? AdviceFor(parse.GetValue(_format));
            return context.Fail(
                new RequestError(KvError.BadFile, e.Message, Outcome.None) { IsHalfDone = writer.HasWritten, Advice = canContinue ? "" : advice });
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
