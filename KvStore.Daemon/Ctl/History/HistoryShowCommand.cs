using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.History.Documents;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.History;

/// <summary>`history show`: lists the changes of a key or under a prefix, newest first.</summary>
internal sealed class HistoryShowCommand : CtlCommand
{
    private readonly Argument<string?> _key = Symbols.OptionalOperand("KEY", "key whose changes are listed");
    private readonly Option<string?> _prefix = Symbols.Text("--prefix", "PREFIX", "list the changes of all keys with this prefix");
    private readonly Option<string?> _since = Symbols.Text("--since", "TIME", "only changes after this time or age, such as 14:30 or 1h");
    private readonly Option<bool> _diff = Symbols.Flag("--diff", "show the changed lines of each value");
    private readonly Option<bool> _showSecrets = SecretKeys.Option();
    private readonly KeyEncoding _keyBase64 = new("KEY or PREFIX is");

    public HistoryShowCommand() : base("show", "list who changed a key, when, and to what", "kvctl history show --prefix '{shop}/' --since 1h --diff")
    {
        Arguments.Add(_key);
        AddOptions(_prefix, _since, _diff, _showSecrets, _keyBase64);
    }

    public override string Details => "The newest change comes first. With --json, the changes are grouped by key.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var since = parse.GetValue(_since);
        var (name, isKey) = _keyBase64.KeyOrPrefix(parse, _key, _prefix);
        if (since is not null) PointArgument.Check(_since.Name, since, takesRevision: false, context);

        await using var client = await context.ConnectAsync();
        var sinceMs = since is null ? 0 : (await PointArgument.OfAsync(_since.Name, since, client, name, context)).TimeMs;
        var reader = await client.HistoryReaderAsync(context.Interrupted);
        var table = new KeyHistoryTable
        {
            HasKeys = !isKey,
            HasValues = !parse.GetValue(_diff),
            MasksSecrets = SecretKeys.AreMasked(parse.GetValue(_showSecrets), context),
        };
        var isManual = false;
        var completeMs = 0L;
        if (isKey) Add(await FolderHint.ReadKeyAsync(reader, name, sinceMs, "history show"));
        else
        {
            await foreach (var (_, page) in reader.PagesAsync(new KeyHistoryRequest(HistoryScope.Prefix, name) { SinceMs = sinceMs }))
            {
                completeMs = page.Policies.All.Select(policy => policy.CompleteMs).Append(completeMs).Max();
                isManual |= page.Policies.HasManual;
                foreach (var history in page.Keys) Add(history);
            }
        }

        if (!context.Settings.Json) context.Print(table.Text(context.Streams));
        if (isManual && !context.Settings.Json)
            context.Say("kvctl: only manual changes are recorded here; 'sudo kvctl history enable PREFIX' also records programs");
        if (table.HasDoubt)
            context.Say("kvctl: ~ marks a time in doubt: the clocks have jumped, or its node had started alone");
        if (completeMs > sinceMs && (since is not null || !context.Settings.Json))
            context.Say($"kvctl: changes before {DocumentWriter.MomentText(completeMs)} may be missing");
        return ExitCode.Done;

        // Prints the changes of a key as JSON, or keeps their rows.
        void Add(KeyHistory history)
        {
            isManual |= history.IsManual;
            completeMs = Math.Max(completeMs, history.CompleteSinceMs);
            foreach (var (change, before) in KeyChangeDocument.NewestFirst(history, sinceMs))
            {
                var diff = parse.GetValue(_diff) ? DiffOf(history, change, before) : null;
                if (!context.Settings.Json) table.Add(history, change, diff);
                else if (diff is null) context.Print(KeyChangeDocument.Json(history, change));
                else context.Print(KeyChangeDocument.Json(history, change).Text("diff", diff));
            }
        }
    }

    private static string DiffOf(KeyHistory history, RecordedChange change, RecordedChange? before)
    {
        if (change.Kind == RecordedChangeKind.Purge) return "";
        if (before is null && change.Kind != RecordedChangeKind.Baseline && history.CompleteSinceMs >= change.LoggedByMs)
            return "the previous value is not in the history\n" + (change.Value is { } value ? ValueDiff.Of([], 0, value.Span) : "");
        var old = before?.IsLiveAt(change.TimeMs) == true ? before : null;
        return change is { Found: true, Value: null }
            ? $"binary or large: {old?.ValueBytes ?? 0} bytes before, {change.ValueBytes} after\n"
            : ValueDiff.Of(old is null ? [] : old.Value?.ToArray(), old?.ValueBytes ?? 0, change.Value.GetValueOrDefault().Span);
    }
}
