using System.Text;
using System.Text.Json;
using KvStore.Core.Health;
using KvStore.Core.Rollouts;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Reporting;

/// <summary>The services of a prefix, and whether they run its records.</summary>
internal sealed record ServicesDocument(RolloutVerdict Verdict, NodeNames Names)
{
    public const string Schema = "kvd.services/1";

    private const int SilentAfterSeconds = ServiceReport.SilentAfterMs / 1_000;

    private const int MaxNames = 5;

    private const string Reporters =
        "Only 'kvctl exec --restart-on-change', 'kvctl watch -- CMD' and the .NET provider report. Plain 'kvctl exec', "
        + "the Python and Node clients and other programs do not";

    private static readonly (ServiceMarks Mark, string Word)[] s_lacks =
    [
        (ServiceMarks.LacksTurns, "turns"), (ServiceMarks.LacksCheck, "check"),
        (ServiceMarks.LacksFallback, "fallback"),
    ];

    private static readonly Fields<ServiceRow> s_service = new Fields<ServiceRow>()
        .Add("service", Shape.Text, row => row.Report.Process.Title, "the systemd unit, or else the program")
        .Add("host", Shape.Text, row => row.Report.Process.Host, "the name of its host")
        .Add("program", Shape.Text, row => row.Report.Process.Program, "the name of its program")
        .Add("token", Shape.OptionalText, row => row.Token, "the name of its token")
        .Add("process", Shape.Hex, row => row.Report.Process.Id, "a random id, which changes when the unit restarts")
        .Add("watched", Shape.List(Shape.Bytes.Of<ServiceSource>(source => source.Prefix)),
            row => row.Report.Sources.Select(part => part.Source), "what it watches, as far as the caller may read it")
        .Add("state", Shape.Word<ServiceState>(), row => row.State, "its state")
        .Add("confirmed", Shape.Flag, row => row.IsConfirmed,
            "whether it has passed its trial period with the current values")
        .Add(
            "failed", Shape.Flag, row => row.Problem == RolloutProblem.Failed, "whether it causes the blocker `failed`")
        .Add("lost", Shape.Flag, row => row.Problem == RolloutProblem.Lost, "whether it causes the blocker `lost`")
        .Add("turn", Shape.OneOf("held", "awaited").OrNull(), TurnOf,
            "in a rolling restart: whether it is this process's turn, or it waits")
        .Add("lacks", Shape.List(Shape.OneOf("turns", "check", "fallback")).OrNull(), row => LacksOf(row.Report),
            "what `exec --restart-on-change` runs without; null for a release before 0.8, which does not say")
        .Add("unsaved", Shape.Flag, row => row.Report.IsUnsaved, "whether it cannot write its fallback file")
        .Add("detail", Shape.OptionalText, DetailOf,
            "human-readable reason for the state; it never contains a record's value")
        .Add("uptime_ms", Shape.Integer, row => row.Report.UptimeMs, "how long it had run at its last report")
        .Add("report_age_ms", Shape.Integer, row => row.AgeMs, "the time since that report");

    private static readonly Fields<(RolloutProblem Code, string Message)> s_problem =
        new Fields<(RolloutProblem Code, string Message)>()
        .Add("code", Shape.Word<RolloutProblem>(code => JsonNamingPolicy.SnakeCaseLower.ConvertName($"{code}")),
            problem => problem.Code, "the kind of problem")
        .Add("message", Shape.Text, problem => problem.Message, "human-readable cause and remedy");

    private static readonly Fields<ServicesDocument> s_fields = new Fields<ServicesDocument>()
        .Add("prefix", Shape.Bytes, all => all.ShownPrefix, "the requested prefix")
        .Add("confirmed", Shape.Flag, all => all.Verdict.IsConfirmed, "whether all services use its current values")
        .Add("blockers", s_problem.List, all => all.Verdict.Problems.Select(code => (code, all.MessageOf(code))),
            "why that is not confirmed")
        .Add("halts", Shape.Texts, all => all.Halts, "human-readable cause and remedy of each halted rollout")
        .Add("services", s_service.List, all => all.Rows, "the processes, by service and host")
        .Add("missing_nodes", Shape.Texts, all => all.NodesWith(ReportCoverage.Missing), "the nodes that have not answered");

    /// <summary>The error behind <see cref="RolloutProblem.RecordsUnread"/>, or of a request without any answer.</summary>
    public string? Failure { get; init; }

    /// <summary>One line for a user who waits.</summary>
    public string Progress
    {
        get
        {
            var rows = Verdict.Services.Where(row => !row.Report.HasEnded).ToList();
            var turn = rows.Find(row => row.Report.Has(ServiceMarks.HasTurn)) is { } holder
                ? $"; {Escaped(holder.Report.Process.Host)} has the turn"
                : "";
            return $"waiting; confirmed services: {rows.Count(row => row.IsConfirmed)} of {rows.Count}{turn}";
        }
    }

    /// <summary>Names the running services that a change reaches without a safeguard.</summary>
    public IEnumerable<string> Risks =>
    [
        .. Note(report => report.Has(ServiceMarks.LacksTurns),
            "Without turns, so a change restarts all at once (--no-rolling, or the upgrade to 0.8 is not final)"),
        .. Note(report => report.Has(ServiceMarks.LacksCheck), "Without --check, so only a crash counts as a failure"),
        .. Note(report => report.Has(ServiceMarks.LacksFallback),
            "Without --fallback, so a restart loses the good values"),
        .. Note(report => !report.Has(ServiceMarks.NamesLacks),
            "From a release before 0.8, which takes turns only with --rolling (restart them after the upgrade)"),
    ];

    /// <summary>A failure hides a secret that was pasted in place of the prefix, as an error does.</summary>
    private byte[] ShownPrefix =>
        !Verdict.IsConfirmed && Encoding.UTF8.GetString(Verdict.Goal.Prefix) is var text && SecretMask.HasSecret(text)
            ? Encoding.UTF8.GetBytes(SecretMask.Hide(text))
            : Verdict.Goal.Prefix;

    private IEnumerable<string> Halts => new ServiceCensus(Verdict.Reports).Halts;

    private IEnumerable<ServiceRow> Rows => Verdict.Services
        .OrderBy(row => row.Report.Process.Title, StringComparer.Ordinal)
        .ThenBy(row => row.Report.Process.Host, StringComparer.Ordinal)
        .ThenByDescending(row => row.AgeMs + row.Report.UptimeMs);

    /// <summary>The shape of this document inside another one.</summary>
    public static Shape<ServicesDocument> Embedded => s_fields.Embedded(Schema);

    public static string JsonSchema() => s_fields.JsonSchema(Schema,
        "The services that watch a prefix, and whether they use its current values.");

    /// <summary>Makes text from a report safe for a terminal.</summary>
    public static string Escaped(string text) => KeyText.Display(Encoding.UTF8.GetBytes(text));

    /// <summary>One row of the table, for a log.</summary>
    public static string LineOf(ServiceRow row) => Escaped(
        $"{row.Report.Process.Title} on {row.Report.Process.Host}: {$"{row.State}".ToLowerInvariant()}"
        + (DetailOf(row with { IsConfirmed = true, Problem = null }) is [_, ..] detail ? $": {detail}" : ""));

    public DocumentWriter Json() => s_fields.Json(Schema, this);

    /// <param name="advises">False if an undo follows, so that the reader need not act on a failure or a halt.</param>
    /// <param name="namesRisks">False if the reader has seen them already.</param>
    public string Text(bool advises = true, bool namesRisks = true)
    {
        var table = new TextTable("SERVICE", "HOST", "STATE", "DETAIL");

        var shared = Verdict.Services.Select(row => row.Report.Process).GroupBy(process => (process.Unit, process.Host))
            .Where(unit => unit.Key.Unit is not "" && unit.DistinctBy(process => process.Program).Count() > 1)
            .Select(unit => unit.Key).ToHashSet();
        string TitleOf(ServiceProcess process) =>
            shared.Contains((process.Unit, process.Host)) ? $"{process.Unit} ({process.Program})" : process.Title;

        // A crash loop leaves many equal rows.
        var lines = Rows.CountBy(
            row => (TitleOf(row.Report.Process), row.Report.Process.Host, row.State, DetailOf(row)));
        foreach (var ((title, host, state, detail), count) in lines)
        {
            var note = count > 1 ? $"{detail} ({count} processes)".TrimStart() : detail;
            table.Add(Escaped(title), Escaped(host), $"{state}".ToLowerInvariant(), Escaped(note));
        }

        var summary = string.Concat(Risks.Where(_ => namesRisks).Select(risk => $"{risk}.\n")) + (Verdict.IsConfirmed
            ? Confirmation()
            : string.Concat(Verdict.Problems.Select(problem => $"Not confirmed: {MessageOf(problem, advises)}.\n")));
        if (advises) summary += string.Concat(Halts.Select(halt => $"{halt}\n"));
        return Verdict.Services.Count > 0 ? $"{table}{summary}" : summary;
    }

    private static string? TurnOf(ServiceRow row) =>
        row.Report.Has(ServiceMarks.HasTurn) ? "held" : row.Report.Has(ServiceMarks.AwaitsTurn) ? "awaited" : null;

    private static IEnumerable<string>? LacksOf(ServiceReport report) => !report.Has(ServiceMarks.NamesLacks) ? null
        : s_lacks.Where(lack => report.Has(lack.Mark)).Select(lack => lack.Word);

    private static string DetailOf(ServiceRow row)
    {
        var detail = row switch
        {
            { State: ServiceState.Silent, Problem: RolloutProblem.Failed } =>
                $"{Silence()}; before: {row.Report.Reason}",
            { State: ServiceState.Silent } => Silence(),
            _ when row.State != row.Report.State => "it has not applied the last change",
            { State: ServiceState.Current, IsConfirmed: true, Problem: not null } => Silence(),
            { State: ServiceState.Stopped, Problem: not null } => $"it counts for {SilentAfterSeconds} s, because it may be restarting",
            { State: ServiceState.Current, IsConfirmed: false } when row.Report.Has(ServiceMarks.IsStandby) =>
                "standby: no holder of its lock is confirmed yet",
            { State: ServiceState.Current, IsConfirmed: false } => "not confirmed yet",
            _ => TurnWait.Of(row.Report)?.Detail ?? row.Report.Reason,
        };
        var turn = row.Report.Has(ServiceMarks.HasTurn) && row.State is ServiceState.Trial ? "it has the turn" : "";
        var unsaved = row.Report.IsUnsaved ? "cannot write its fallback file" : "";
        return string.Join("; ", ((string[])[turn, detail, unsaved]).Where(part => part is not ""));

        string Silence() => $"no report for {SpokenDuration.Of(TimeSpan.FromSeconds(row.AgeMs / 1_000))}";
    }

    private static string Services(int count, string singular, string plural) =>
        count == 1 ? $"1 service {singular}" : $"{HumanText.Count(count)} services {plural}";

    private string[] Note(Func<ServiceReport, bool> applies, string risk)
    {
        var services = Verdict.Services.Where(row => row.IsRunning && applies(row.Report));
        var names = ServiceCensus.NamesOf(services.Select(row => row.Report.Process));
        return names is null ? [] : [$"{risk}: {names}"];
    }

    /// <summary>Also says what the confirmation does not cover.</summary>
    private string Confirmation()
    {
        var running = Verdict.Services.Where(row => row is { IsConfirmed: true, State: < ServiceState.Stopped }).ToList();
        var age = TimeSpan.FromSeconds((running.Max(row => (long?)row.AgeMs) ?? 0) / 1_000 + 1);
        var text = Verdict.HasWaited
            ? $"Confirmed: {Services(running.Count, "runs", "run")} the current values.\n"
            : $"Confirmed: {Services(running.Count, "has", "have")} reported the current values within the last "
                + $"{SpokenDuration.Of(age)}. --wait asks for new reports.\n";
        if (NodesWith(ReportCoverage.Missing).ToList() is [_, ..] missing)
            text += $"Warning: {Spoken.And(missing)} did not answer, "
                + "and may know of a service that the others do not.\n";
        var absent = Verdict.Services.Select(NameOf).Except(running.Select(NameOf)).Count();
        return absent == 0 || Verdict.Goal is { MinServices: not null } or { Before.Count: > 0 }
            ? text
            : $"{text}Warning: {Services(absent, "has", "have")} stopped or stopped reporting, and may have restarted "
                + "with old values. Give --min the number of services that must run.\n";

        static (string, string) NameOf(ServiceRow row) => (row.Report.Process.Title, row.Report.Process.Host);
    }

    private string MessageOf(RolloutProblem problem, bool advises = true) => problem switch
    {
        RolloutProblem.NoMajority =>
            $"no majority of the nodes answers ({Absence()}). 'kvctl cluster status' shows their state",
        RolloutProblem.NodesStarting =>
            $"{Spoken.And(NodesWith(ReportCoverage.Starting))} started less than {SilentAfterSeconds} s ago, "
            + "and may lack reports. Try again, or use a longer --wait",
        RolloutProblem.Restricted =>
            "the token may not read this prefix, or a service watches a wider one that the token may not read. "
            + "'sudo kvctl services' lists all services. Use a token that may read their prefixes",
        RolloutProblem.ReportsDropped =>
            $"{Spoken.And(NodesWith(ReportCoverage.Dropping))} dropped reports, because a token has too many services, "
            + "or a service still runs under release 0.6. The nodes' logs name that token or service",
        RolloutProblem.RecordsUnread => $"the services' keys could not be read: {Failure ?? "no answer came in time"}",
        RolloutProblem.Failed => $"{Services(CountOf(problem), "has", "have")} failed"
            + (advises ? ". If a change is the cause, correct it, or revert it with 'kvctl undo'" : ""),
        RolloutProblem.Pending => $"{Services(CountOf(problem), "has", "have")} not confirmed the current values yet. "
            + (Verdict.Problems.Contains(RolloutProblem.Failed)
                ? "The table says why"
                : "The table says why. A --wait must cover the start and the trial of each instance in turn"),
        RolloutProblem.Lost => $"{Services(CountOf(problem), "has", "have")} exited or stopped reporting, "
            + "and not restarted. Check the hosts, or add --ignore-lost if that is intended",
        RolloutProblem.NoServices =>
            $"no running service{Called()} reports"
            + $"{(Verdict.Goal.Prefix is [] ? "" : $" for '{KeyText.Display(ShownPrefix)}'")}. {Others()}{Reporters}",
        _ when Verdict.Shrunk is [var first, ..] => $"fewer instances of {Escaped(first)} run than before the change. "
            + "Start them, or add --ignore-lost if that is intended",
        _ => $"only {Services(Verdict.Confirmed, "is", "are")} confirmed, "
            + $"and --min asks for {Verdict.Goal.MinServices}. {Others()}{Reporters}",
    };

    private string Called() => Verdict.AbsentNames is []
        ? ""
        : $" called {string.Join(" or ", Verdict.AbsentNames.Select(name => $"'{Escaped(SecretMask.Hide(name))}'"))}";

    private string Others()
    {
        var titles = Verdict.Reports.Select(one => one.Report.Process).Where(process => !Verdict.Goal.Covers(process))
            .Select(process => process.Title).Distinct().Order(StringComparer.Ordinal)
            .Select(title => EscapedText.Shortened(Escaped(title))).ToList();
        if (titles.Count > MaxNames)
            titles = [.. titles[..MaxNames], $"{HumanText.Count(titles.Count - MaxNames)} more"];
        return titles is [] ? "" : $"--service leaves out {Spoken.And(titles)}. ";
    }

    private string? Absence() => Verdict.Nodes.Count == 0 ? Failure : $"missing: {Spoken.And(NodesWith(ReportCoverage.Missing))}";

    /// <summary>The processes of a crash loop count as one service.</summary>
    private int CountOf(RolloutProblem problem) => Verdict.Services.Where(row => row.Problem == problem)
        .DistinctBy(row => (row.Report.Process.Title, row.Report.Process.Host, row.Report.HasEnded ? 0 : row.Report.Process.Id))
        .Count();

    private IEnumerable<string> NodesWith(ReportCoverage coverage) =>
        Names.All(Verdict.Nodes.Where(node => node.Coverage == coverage).Select(node => node.Node));
}
