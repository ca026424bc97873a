using System.CommandLine;
using System.Text;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Plans;
using KvStore.Daemon.Ctl.Queries;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.History;

/// <summary>`history show`: lists the changes of a key or under a prefix, newest first.</summary>
internal sealed class HistoryShowCommand : CtlCommand
{
    private const int ShownBytes = 200;

    private readonly Argument<string?> _key = Parameters.OptionalOperand("KEY", "key whose changes are listed");
    private readonly Option<string?> _prefix = Parameters.Text("--prefix", "PREFIX", "list the changes of all keys with this prefix");
    private readonly Option<string?> _since = Parameters.Text("--since", "TIME", "only changes after this time or age, such as 14:30 or 1h");
    private readonly Option<bool> _diff = Parameters.Flag("--diff", "show the changed lines of each value");
    private readonly Option<bool> _keyBase64 = Parameters.Flag("--key-base64", "KEY or PREFIX is base64-encoded");

    public HistoryShowCommand() : base("show", "list who changed a key, when, and to what", "kvctl history show --prefix '{shop}/' --since 1h --diff")
    {
        Arguments.Add(_key);
        foreach (var option in (Option[])[_prefix, _since, _diff, _keyBase64]) Options.Add(option);
    }

    public override string Details => "The table is newest first. With --json, the changes come key by key, each key's newest first.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var (key, prefix, since) = (parse.GetValue(_key), parse.GetValue(_prefix), parse.GetValue(_since));
        if (key is null == prefix is null) throw new UsageException("give either KEY or --prefix");
        var name = key is null ? ValueSource.Text(prefix!, parse.GetValue(_keyBase64)) : ValueSource.Key(key, parse.GetValue(_keyBase64));
        if (since is not null) HistoryPoint.Check(_since.Name, since, takesRevision: false, context);

        await using var client = await context.ConnectAsync();
        var sinceMs = since is null ? 0 : HistoryPoint.Of(_since.Name, since, client, context).TimeMs;
        var request = new KeyHistoryRequest(key is null ? HistoryScope.Prefix : HistoryScope.Key, name) { SinceMs = sinceMs };
        var (rows, completeMs) = (new List<Row>(), 0L);
        await foreach (var (_, page) in (await client.HistoryReaderAsync(context.Interrupted)).PagesAsync(request))
        {
            var times = page.Keys.Select(history => history.CompleteSinceMs).Concat(key is null ? page.Policies.All.Select(policy => policy.CompleteMs) : []);
            completeMs = times.Append(completeMs).Max();
            foreach (var history in page.Keys) Add(history, sinceMs, parse.GetValue(_diff), rows, context);
        }

        if (!context.Settings.Json) context.Print(Text(rows, withKeys: key is null, withValues: !parse.GetValue(_diff)));
        if (completeMs > sinceMs && (since is not null || !context.Settings.Json))
            context.Say($"kvctl: changes before {DocumentWriter.MomentText(completeMs)} may be missing");
        return ExitCode.Done;
    }

    /// <summary>Prints the changes of a key as JSON, or keeps their rows.</summary>
    private static void Add(KeyHistory history, long sinceMs, bool withDiff, List<Row> rows, CtlContext context)
    {
        foreach (var (change, before) in KeyChangeDocument.NewestFirst(history, sinceMs))
        {
            var diff = withDiff ? DiffOf(history, change, before) : null;
            if (!context.Settings.Json) rows.Add(new Row(change with { Value = null }, KeyText.Display(history.Key.Span), ValueOf(change), diff));
            else if (diff is null) context.Print(KeyChangeDocument.Json(history, change));
            else context.Print(KeyChangeDocument.Json(history, change).Text("diff", diff));
        }
    }

    private static string DiffOf(KeyHistory history, RecordedChange change, RecordedChange? before)
    {
        if (change.Kind == RecordedChangeKind.Purge) return "";
        if (before is null && change.Kind != RecordedChangeKind.Baseline && history.CompleteSinceMs >= change.TimeMs)
            return "the previous value is not in the history\n" + (change.Value is { } value ? ValueDiff.Of([], 0, value.Span) : "");
        var old = before?.IsLiveAt(change.TimeMs) == true ? before : null;
        return change is { Found: true, Value: null }
            ? $"binary or large: {old?.ValueBytes ?? 0} bytes before, {change.ValueBytes} after\n"
            : ValueDiff.Of(old is null ? [] : old.Value?.ToArray(), old?.ValueBytes ?? 0, change.Value.GetValueOrDefault().Span);
    }

    private static string ValueOf(RecordedChange change)
    {
        if (change is { Found: true, Value: null, ValueBytes: 0 }) return "(expired, not kept)";
        if (change.Value is not { } value) return change.Found ? $"({HumanText.Bytes((ulong)change.ValueBytes)}, not kept)" : "";
        var length = Math.Min(value.Length, ShownBytes);
        while (length < value.Length && length > ShownBytes - 3 && value.Span[length] is >= 0x80 and < 0xC0) length--;
        var text = EscapedText.Shortened(KeyText.Display(value.Span[..length]));
        return change.ExpiresAtMs is { } atMs ? $"{text} (until {DocumentWriter.MomentText((long)atMs)})" : text;
    }

    private static string Text(List<Row> rows, bool withKeys, bool withValues)
    {
        if (rows.Count == 0) return "The history has no such changes.\n";
        var table = new TextTable(Columns("TIME", "REVISION", "CHANGE", "BY", "KEY", "VALUE"));
        var sorted = rows.OrderByDescending(row => (row.Change.TimeMs, row.Change.Kind == RecordedChangeKind.Purge, row.Change.Revision.Index)).ToList();
        foreach (var (change, key, value, _) in sorted)
        {
            table.Add(Columns(
                DocumentWriter.MomentText(change.TimeMs), change.Revision.IsNone ? "" : change.Revision.VersionText,
                KeyChangeDocument.NameOf(change.Kind), KeyChangeDocument.AuthorOf(change), key, value));
        }

        var text = new StringBuilder();
        table.AppendTo(text);
        return string.Concat($"{text}".Split('\n')[..^1].Select((line, at) => $"{line}\n{(at == 0 ? "" : ValueDiff.Indented(sorted[at - 1].Diff))}"));

        string[] Columns(params string[] cells) => [.. cells[..4], .. withKeys ? cells[4..5] : [], .. withValues ? cells[5..] : []];
    }

    private sealed record Row(RecordedChange Change, string Key, string Value, string? Diff);
}
