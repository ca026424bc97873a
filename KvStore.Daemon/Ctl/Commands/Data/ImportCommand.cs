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
        "FILE|-", "records as JSON lines or a JSON array, optionally gzipped; - reads standard input");
    private readonly WriteModeOptions _mode = new();
    private readonly Option<bool> _ifAbsent = Parameters.Flag("--if-absent", "skip keys that already exist; implies --strong");
    private readonly Option<long?> _offset = Parameters.Number("--offset", "BYTES", "resume an interrupted import at this byte offset", 0, long.MaxValue);
    private readonly Option<string?> _prefix = Parameters.Text("--prefix", "PREFIX", "prepend this to every key");

    private readonly Option<ImportFormat?> _format = Parameters.Word<ImportFormat?>(
        "--format", "kvd|etcd|consul", "input format (default: detected from the fields)", "kvd, etcd or consul",
        (string word, out ImportFormat? format) =>
        {
            format = Enum.GetValues<ImportFormat>().Cast<ImportFormat?>().FirstOrDefault(known => ImportRecords.NameOf(known!.Value) == word);
            return format is not null;
        },
        otherwise: null);

    public ImportCommand() : base("import", "import JSON records from kvd, etcd or Consul", "kvctl import users.jsonl")
    {
        Arguments.Add(_source);
        _format.CompletionSources.Clear();
        _format.CompletionSources.Add([.. Enum.GetValues<ImportFormat>().Select(ImportRecords.NameOf)]);
        foreach (Option option in (Option[])[_format, _prefix, _mode.Strong, _mode.Fast, _ifAbsent, _offset]) Options.Add(option);
        Exclusive(_mode.Strong, _mode.Fast);
    }

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var path = SnapshotPath.OfAny(parse.GetRequiredValue(_source));
        var ifAbsent = parse.GetValue(_ifAbsent);
        var mode = _mode.Mode(parse, context.Settings.Write, ifAbsent);
        await using var input = path == "-" ? context.Streams.OpenInput() : SnapshotPath.Open(path);
        BulkWriter? writer = null;
        try
        {
            await using var client = await context.ConnectToAllAsync();
            var records = new ImportRecords(parse.GetValue(_format), RawArguments.ToBytes(parse.GetValue(_prefix) ?? ""), () => BulkWriter.NowMs(client));
            await using (writer = new BulkWriter(client, client.KnownTopology!.PartitionCount, mode, ifAbsent, context.Retry, context.Interrupted))
                return await ImportAsync(input, records, parse.GetValue(_offset) ?? 0, writer, context);
        }
        catch (KvException e)
        {
            return context.Fail(CtlError.Of(e, isHalfDone: writer is { HasWritten: true }));
        }
    }

    private static async Task<int> ImportAsync(Stream input, ImportRecords records, long offset, BulkWriter writer, CtlContext context)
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
            return context.Fail(new CtlError(KvError.BadFile, e.Message, Outcome.None) { IsHalfDone = writer.HasWritten });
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
