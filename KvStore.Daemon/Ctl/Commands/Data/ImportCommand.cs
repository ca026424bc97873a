using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Input;
using KvStore.Daemon.Ctl.Output;
using KvStore.Daemon.Ctl.Snapshots;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Data;

/// <summary>`import FILE|-`: writes records that `export`, etcd or Consul have printed. If two have the same key, the later one wins.</summary>
internal sealed class ImportCommand : CtlCommand
{
    private readonly Argument<string> _source = Parameters.Operand(
        "FILE|-", "records as JSON lines or a JSON array, or an environment file, optionally gzipped; - reads standard input");
    private readonly WriteModeOptions _mode = new();
    private readonly Option<bool> _ifAbsent = Parameters.Flag("--if-absent", "skip keys that already exist; implies --strong");
    private readonly Option<long?> _offset = Parameters.Number("--offset", "BYTES", "resume an interrupted import at this byte offset", 0, long.MaxValue);
    private readonly Option<string?> _prefix = Parameters.Text("--prefix", "PREFIX", "prepend this to every key");

    private readonly Option<ImportFormat?> _format = Parameters.Word<ImportFormat?>(
        "--format", "kvd|etcd|consul|env", "input format; env is NAME=VALUE lines (default: JSON, detected from the fields)", "kvd, etcd, consul or env",
        (string word, out ImportFormat? format) =>
        {
            format = Enum.GetValues<ImportFormat>().Cast<ImportFormat?>().FirstOrDefault(known => ImportRecords.NameOf(known!.Value) == word);
            return format is not null;
        },
        otherwise: null);

    public ImportCommand() : base("import", "import records from kvd, etcd, Consul or an env file", "kvctl import users.jsonl")
    {
        Arguments.Add(_source);
        _format.CompletionSources.Clear();
        _format.CompletionSources.Add([.. Enum.GetValues<ImportFormat>().Select(ImportRecords.NameOf)]);
        foreach (Option option in (Option[])[_format, _prefix, _mode.Strong, _mode.Fast, _ifAbsent, _offset, _mode.Quiet]) Options.Add(option);
        Exclusive(_mode.Strong, _mode.Fast);
    }

    public override bool NeedsThroughput => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var path = SnapshotPath.Of(parse.GetRequiredValue(_source));
        var ifAbsent = parse.GetValue(_ifAbsent);
        var mode = _mode.Mode(parse, context.Settings.Write, ifAbsent);
        var (format, prefix) = (parse.GetValue(_format), RawArguments.ToBytes(parse.GetValue(_prefix) ?? ""));
        if (format == ImportFormat.Env && parse.GetValue(_offset) is not null)
            throw new UsageException("--offset does not work with --format env: import the whole file again");
        var advice = AdviceFor(format, path);
        context = _mode.OutputOf(parse, context);
        await using var input = path == "-" ? context.Streams.OpenInput() : SnapshotPath.Open(path);
        BulkWriter? writer = null;
        try
        {
            await using var client = await context.ConnectToAllAsync();
            var records = new ImportRecords(format, prefix, () => BulkWriter.NowMs(client));
            await using (writer = new BulkWriter(client, client.KnownTopology!.PartitionCount, mode, ifAbsent, context.Retry, context.Interrupted))
            {
                return format == ImportFormat.Env
                    ? await ImportVariablesAsync(input, prefix, writer, context)
                    : await ImportAsync(input, records, parse.GetValue(_offset) ?? 0, advice, writer, context);
            }
        }
        catch (KvException e)
        {
            return context.Fail(CtlError.Of(e, isHalfDone: writer is { HasWritten: true }));
        }
    }

    private static string AdviceFor(ImportFormat? format, string path) => format switch
    {
        ImportFormat.Etcd => "the input must be the output of 'etcdctl get -w json'",
        ImportFormat.Consul => "the input must be the output of 'consul kv export'",
        null when path.Contains(".env", StringComparison.Ordinal) => "for NAME=VALUE lines, give --format env",
        _ => "",
    };

    private static async Task<int> ImportVariablesAsync(Stream input, byte[] prefix, BulkWriter writer, CtlContext context)
    {
        try
        {
            foreach (var put in await EnvironmentRecords.LoadAsync(input, prefix, context.Interrupted)) await writer.AddAsync(put, position: 0);
        }
        catch (FormatException e)
        {
            return context.Fail(new CtlError(KvError.BadFile, e.Message, Outcome.None) { Advice = "nothing was written" });
        }

        await writer.CompleteAsync();
        if (prefix is [.., var last] && char.IsAsciiLetterOrDigit((char)last))
            context.Say($"kvctl: the prefix does not end with a separator such as /, so the keys look like '{KeyText.Display(prefix)}NAME'");
        var result = new ImportDocument(writer.Written, writer.Kept);
        context.Print(result.Json(), result.Text());
        return ExitCode.Done;
    }

    /// <param name="advice">What to do if the first record is not understood.</param>
    private static async Task<int> ImportAsync(Stream input, ImportRecords records, long offset, string advice, BulkWriter writer, CtlContext context)
    {
        var reader = records.ReaderOf(input);
        var length = input.CanSeek ? input.Length : 0;
        var canContinue = true;
        try
        {
            using (new Progress(context, "importing", () => (reader.Position, length > 0 ? (double)input.Position / length : null)))
            {
                for (var next = await reader.FirstAsync(offset, context.Interrupted); next is { } record; next = await reader.NextAsync(context.Interrupted))
                    if (records.PutOf(record) is { } put) await writer.AddAsync(put, reader.Position);
                await writer.CompleteAsync();
            }

            canContinue = false;
            if (reader.Position < offset)
                throw new UsageException($"--offset {offset}: the input has only {reader.Position} bytes, so it is not the one whose import stopped there");
            if (reader.Position == 0 && records.NeedsInput) throw new FormatException("the input is empty, so the export has probably failed");
            if (reader.IsEtcdResponsePartial) context.Say("kvctl: etcd has more keys than the input holds (\"more\": true): export them again without --limit");
            if (records.LacksEtcdValues) context.Say("kvctl: all values were empty: if that is wrong, export the keys from etcd again without --keys-only");
            var result = new ImportDocument(writer.Written, writer.Kept, records.Expired, records.Leased, records.Flagged);
            context.Print(result.Json(), result.Text());
            return ExitCode.Done;
        }
        catch (FormatException e)
        {
            await writer.CompleteAsync();
            canContinue = writer.Written + writer.Kept > 0;
            return context.Fail(new CtlError(KvError.BadFile, e.Message, Outcome.None) { IsHalfDone = writer.HasWritten, Advice = canContinue ? "" : advice });
        }
        finally
        {
            if (canContinue)
            {
                var next = await writer.SettleAsync(Math.Max(offset, reader.Position));
                context.Say($"kvctl: records written: {writer.Written}; continue with --offset {next}");
            }
        }
    }
}
