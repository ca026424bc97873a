using System.Text;
using KvStore.Daemon.Ctl.Data.Input.Formats;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>
/// The input of an import: settings, which are held in memory, or a stream of records. It is read through before the
/// first write. Only of a long pipe, just the start is.
/// </summary>
/// <param name="stated">The value of --format.</param>
internal sealed class ImportSource(ImportFormat? stated, byte[] prefix, CtlContext context)
{
    private string _head = "";
    private long _start;
    private bool _isChecked;
    private bool _hasSettings;

    public required long Offset { get; init; }

    public required bool AllowsEmpty { get; init; }

    /// <summary>False for a plan, which lists all or nothing.</summary>
    public required bool CanWritePart { get; init; }

    /// <summary>Null for records.</summary>
    public SettingList? Settings { get; private set; }

    public bool HasVariables { get; private set; }

    public Stream Stream { get; private set; } = Stream.Null;

    public bool CanRepeat => Settings is not null || Stream.CanSeek;

    /// <exception cref="KvException">The input is of no known format, or has a fault in its settings.</exception>
    /// <exception cref="UsageException">There is a doubt about the settings.</exception>
    public async Task OpenAsync(Stream input, string path)
    {
        try
        {
            (Stream, _start) = (input, input.CanSeek ? input.Position : 0);
            var format = stated;
            if (!InputFormats.HasSettings(format))
            {
                (_head, var text) = await SettingsFile.HeadAsync(input, context.Interrupted);
                if (input.CanSeek) input.Position = _start;
                else Stream = text;
                if (Offset == 0) format ??= InputFormats.ForImport(path, _head);
            }

            if (InputFormats.HasSettings(format)) await LoadSettingsAsync(format!.Value);
            else if (Offset == 0 && _head.AsSpan().TrimStart() is [not ('{' or '['), ..])
                throw new FormatException($"the input does not begin as JSON{NotJsonAdvice()}");
        }
        catch (FormatException e)
        {
            throw Refusal(e);
        }
    }

    public ImportRecords Records(Func<ulong> nowMs) => new(stated, prefix, nowMs);

    /// <summary>Reads all that the import will write, and collects the doubts about it.</summary>
    /// <param name="records">New for each reading.</param>
    public IAsyncEnumerable<WriteOperation> ReadAsync(ImportRecords records) =>
        Settings?.Puts.ToAsyncEnumerable() ?? ReadRecordsAsync(records);

    /// <summary>Looks for faults and doubts, unless the input has been read through already.</summary>
    public async Task CheckAsync(ImportRecords records)
    {
        if (_isChecked || Settings is not null || context.Settings.Insists) return;
        if (Stream.CanSeek)
        {
            await ReadRecordsAsync(records).LongCountAsync();
        }
        else if (Offset == 0)
        {
            using var head = new MemoryStream(Encoding.UTF8.GetBytes(_head));
            await PutsAsync(records.ReaderOf(head), records, _ => { }).LongCountAsync();
            Doubt.Collect(records.EncodingDoubt, context);
        }
    }

    /// <summary>Returns the doubt about an input that has been read to its end, or null.</summary>
    public Doubt? DoubtOf(JsonRecordReader reader, ImportRecords records)
    {
        if (string.IsNullOrWhiteSpace(_head) && reader.Position < SettingsFile.HeadBytes) return ImportDoubts.Empty;
        if (reader.IsEtcdResponsePartial) return ImportDoubts.PartialEtcd;
        if (records is { LacksEtcdValues: true, Count: > 1 } && !AllowsEmpty) return ImportDoubts.KeysOnly;
        return records.EncodingDoubt ?? (reader.HasUnreadLines ? null : records.Export?.Doubt);
    }

    /// <summary>The error for a fault that nothing was written before.</summary>
    public KvException Refusal(FormatException fault) => new(KvError.BadFile, fault.Message)
    {
        Advice = stated is null && _head.AsSpan().TrimStart() is ['{', ..] && !_hasSettings
            ? "nothing was written. If the input is an object of settings, and no record, give --format json"
            : "nothing was written",
    };

    public UsageException BeyondEnd(JsonRecordReader reader) => new(
        $"--offset {Offset}: the input has only {reader.Position} bytes, "
        + "so it is not the one whose import stopped there");

    private string NotJsonAdvice() => stated switch
    {
        ImportFormat.Etcd => ": it must be the output of 'etcdctl get -w json'",
        ImportFormat.Consul => ": it must be the output of 'consul kv export'",
        _ => $". {InputFormats.Advice}. 'etcdctl get' needs -w json",
    };

    private async Task LoadSettingsAsync(ImportFormat format)
    {
        (_hasSettings, HasVariables) = (true, format is ImportFormat.Env or ImportFormat.Dotenv);
        Settings = SettingsFile.Parse(await SettingsFile.TextAsync(Stream, context.Interrupted), format, prefix);
        Doubt.Collect(Settings.Doubt, context);
        foreach (var put in Settings.Puts) Doubt.Collect(ImportDoubts.OfKey(prefix, put.Key.Span), context);
        if (Settings.Puts.Count > 0 && Settings.Puts.All(put => ImportDoubts.HasTwice(prefix, put.Key.Span)))
            Doubt.Collect(ImportDoubts.Doubled(prefix), context);
    }

    private async IAsyncEnumerable<WriteOperation> ReadRecordsAsync(ImportRecords records)
    {
        var reader = records.ReaderOf(Stream);
        FormatException? fault = null;
        bool? isDoubled = null;
        try
        {
            await foreach (var put in PutsAsync(reader, records, found => fault = found))
            {
                isDoubled = isDoubled != false && ImportDoubts.HasTwice(prefix, put.Key.Span);
                yield return put;
            }
        }
        finally
        {
            if (Stream.CanSeek) Stream.Position = _start;
        }

        if (fault is not null && (records.Count == 0 || (context.Settings.Insists && !CanWritePart)))
            throw Refusal(fault);
        if (fault is null && reader.Position < Offset) throw BeyondEnd(reader);
        Doubt.Collect(fault is null ? DoubtOf(reader, records) : ImportDoubts.Broken(fault), context);
        if (isDoubled == true) Doubt.Collect(ImportDoubts.Doubled(prefix), context);
        _isChecked = true;
    }

    /// <summary>Reads up to the end, or up to the first fault.</summary>
    private async IAsyncEnumerable<WriteOperation> PutsAsync(
        JsonRecordReader reader, ImportRecords records, Action<FormatException> onFault)
    {
        for (var isFirst = true; ; isFirst = false)
        {
            WriteOperation? put;
            try
            {
                var next = isFirst ? await reader.FirstAsync(Offset, context.Interrupted)
                    : await reader.NextAsync(context.Interrupted);
                if (next is not { } record) yield break;
                put = records.PutOf(record);
            }
            catch (FormatException fault)
            {
                onFault(fault);
                yield break;
            }

            if (put is not { } found) continue;
            Doubt.Collect(ImportDoubts.OfKey(prefix, found.Key.Span), context);
            yield return found;
        }
    }
}
