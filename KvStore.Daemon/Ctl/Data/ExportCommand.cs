using System.CommandLine;
using System.Text;
using KvStore.Daemon.Ctl.Data.Documents;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`export [PREFIX]`: records as JSON lines or an environment file, in key order.</summary>
internal sealed class ExportCommand : CtlCommand
{
    private readonly Argument<string?> _prefix = Symbols.OptionalOperand("PREFIX", "export only keys with this prefix");
    private readonly KeyEncoding _keyBase64 = new("PREFIX is");
    private readonly Option<bool> _local =
        Symbols.Flag("--local", "do not require a quorum: partitions without a primary are read from any replica, and may be stale");

    private readonly Option<string> _format = Symbols.Word(
        "--format", "kvd|env", "kvd is JSON lines (default); env is NAME=VALUE lines for systemd and sh, where NAME is the key without PREFIX", "kvd or env",
        (string word, out string format) => (format = word) is "kvd" or "env", otherwise: "kvd");

    private readonly Option<bool> _mapNames = VariableNames.MapOption();

    public ExportCommand() : base("export", "export records as JSON lines or an env file", "kvctl export user/")
    {
        Arguments.Add(_prefix);
        _format.CompletionSources.Clear();
        _format.CompletionSources.Add("kvd", "env");
        AddOptions(_format, _mapNames, _keyBase64, _local);
    }

    public override string Details =>
        "It shows each partition at one moment, so a large export waits in an encrypted file in TMPDIR or /var/tmp. "
        + "Records with a lease, such as locks and registrations, are left out, because an import would make them "
        + "permanent.";

    public override bool NeedsThroughput => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var isEnv = parse.GetValue(_format) == "env";
        if (isEnv && context.Settings.Json) throw new UsageException("--format env and --json cannot be used together");
        if (!isEnv && parse.GetValue(_mapNames)) throw new UsageException("--map-names needs --format env");
        var prefix = _keyBase64.Prefix(parse, parse.GetValue(_prefix));
        var consistency = parse.GetValue(_local) ? ReadConsistency.Local : ReadConsistency.Quorum;
        var request = new ScanRequest { Consistency = consistency, Prefix = prefix, LimitRecords = Limits.ScanRecords };
        try
        {
            var variables = isEnv ? new VariableNames(prefix, parse.GetValue(_mapNames)) : null;
            return await ExportAsync(request, variables, context);
        }
        catch (Exception e)
            when (!isEnv && !context.Streams.OutIsTerminal && e is not (OutputClosedException or IOException))
        {
            // A pipe or a file hides the exit status, so the last line tells `import`. --json prints it anyway.
            if (e is KvException && context.Settings.Json) throw;
            var failure = e as KvException ?? new KvException(KvError.Cancelled, "the export was stopped");
            context.Print(ErrorDocument.Json(key: null, ErrorOf(failure), requested: null, context.Names));
            context.Flush();
            throw;
        }
    }

    /// <param name="variables">Null for JSON lines.</param>
    private static async Task<int> ExportAsync(ScanRequest request, VariableNames? variables, CtlContext context)
    {
        var consistency = request.Consistency;
        await using var client = await context.ConnectToAllAsync();
        if (consistency == ReadConsistency.Quorum) await ClusterSurvey.AwaitMergesAsync(client, context);

        // An environment file is printed only when it is complete, because a part of one looks like a whole.
        var file = variables is null ? null : new EnvironmentDocument(variables);
        var (achieved, leased) = await ScanAsync(client, request, context, record =>
        {
            if (file is null) context.Print(RecordDocument.Json(record.Key.Span, record.Value.Span, record.ExpiresAtMs));
            else file.Add(record);
        });
        var text = file?.Text();
        if (text is not null) context.Print(context.Streams.OutIsTerminal ? KeyText.DisplayLines(Encoding.UTF8.GetBytes(text)) : text);
        if (file is { Unportable: [_, ..] names })
        {
            context.Say($"kvctl: dotenv libraries may misread {EscapedText.Shortened(string.Join(", ", names))}, "
                + "unlike sh and systemd. 'kvctl exec' passes any value exactly");
        }

        if (text is "" && leased == 0)
            context.Say($"kvctl: no key begins with '{KeyText.Display(request.Prefix.Span)}', so the output is empty");
        if (leased > 0) context.Say($"kvctl: left out {(leased == 1 ? "1 record" : $"{HumanText.Count(leased)} records")} with a lease");
        if (ReadModeOptions.Warning(consistency, achieved, stalenessMs: null) is { } warning) context.Say($"kvctl: {warning}");
        return ExitCode.Done;
    }

    /// <summary>Hands each record without a lease to <paramref name="take"/>.</summary>
    /// <returns>The weakest consistency of any page, and the number of records that were left out.</returns>
    private static async Task<(ReadConsistency Achieved, long Leased)> ScanAsync(
        KvClient client, ScanRequest request, CtlContext context, Action<ScanRecord> take)
    {
        var achieved = request.Consistency;
        var (bytes, leased) = (0L, 0L);
        using var spool = new RecordSpool(context);
        var scan = context.AtOneMoment(client, spool.Memory, retries: true, more => Interlocked.Add(ref bytes, more));

        // On a terminal, a bar would get between the records.
        using var progress = context.Streams.OutIsTerminal || context.Settings.Json
            ? null
            : new ProgressBar(context, "exporting", () => (Interlocked.Read(ref bytes), null));
        await foreach (var page in scan.PagesAsync(request, context.Interrupted))
        {
            if (page.Achieved == ReadConsistency.Nearest) achieved = page.Achieved;
            foreach (var record in page.Records)
            {
                if (record.Lease != 0) leased++;
                else if (!TurnKey.Contains(record.Key.Span)) take(record);
            }
        }

        return (achieved, leased);
    }
}
