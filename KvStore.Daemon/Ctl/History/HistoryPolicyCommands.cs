using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.History.Documents;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Input;
using KvStore.Daemon.Notation;
using KvStore.Daemon.Reporting;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.History;

/// <summary>`history enable PREFIX`: begins to record the changes of keys, or changes the limits.</summary>
internal sealed class HistoryEnableCommand : AdminCommand
{
    private readonly PolicyScope _scope = new("start of the keys");

    private readonly Option<long?> _keep =
        Symbols.Number("--keep", "N", $"the most changes of one key (default {HistoryPolicy.DefaultKeep})", 2, HistoryPolicy.MaxKeep);

    private readonly Option<TimeSpan?> _for = Symbols.Duration("--for", "how long a replaced or deleted value is kept (default 30d; with --manual 7d)");

    private readonly Option<bool> _yes = Doubt.Option();

    public HistoryEnableCommand() : base("enable", "record the changes of the keys with a prefix", "kvctl history enable '{shop}/'")
    {
        Arguments.Add(_scope.Prefix);
        AddOptions(_scope.All, _scope.Manual, _keep, _for, _yes);
    }

    public override string Details =>
        "Every change after the command returns is recorded. Repeat it to change --keep or --for; an omitted limit "
        + "stays.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var (prefix, isManual) = _scope.Read(parse);
        if (prefix.Length > 0) KeyPrefix.RefuseWildcard(prefix);
        var change = new ChangeRequest.EnableHistory(
            prefix, (ushort)(parse.GetValue(_keep) ?? 0), (ulong)(parse.GetValue(_for)?.TotalMilliseconds ?? 0), isManual);
        if (change.ForMs is > 0 and < HistoryPolicy.MinForMs) throw new UsageException("--for must be at least 1s");
        await using var client = await context.ConnectAsync();
        var present = new HistoryPolicies([.. (await PolicySurvey.AskAsync(client, prefix, context.Interrupted)).Policies]).Find(prefix);
        var before = present?.HasPrefix(prefix) == true ? present : null;
        if (present is not null && !context.Settings.Insists)
            await ConfirmAsync(client, present, change.ResultAfter(before), context);

        await PolicySurvey.ChangeAsync(client, change, prefix, context.Settings.Timeout, context.Interrupted);
        var survey = await PolicySurvey.AskAsync(client, prefix, context.Interrupted);
        var policy = survey.Policies.FirstOrDefault(one => one.HasPrefix(prefix))
            ?? throw new KvException(KvError.InvalidRequest, "another operator has disabled this history meanwhile")
            {
                Advice = "see 'sudo kvctl history list'",
            };
        var (under, kind) = (prefix.Length > 0 ? $" under '{KeyText.Display(prefix)}'" : "", isManual ? " manual" : "");
        context.Print(
            PolicyDocument.Json(survey, changed: before?.Rules != policy.Rules),
            $"Each key{under} keeps its last {policy.Keep}{kind} changes, for {DurationText.Format((long)policy.ForMs)}.\n");
        return ExitCode.Done;
    }

    /// <summary>
    /// Refuses a new policy that deletes past values as a side effect. A lower limit says that it does.
    /// </summary>
    private static async Task ConfirmAsync(
        KvClient client, HistoryPolicy present, HistoryPolicy next, CtlContext context)
    {
        if (present.IsManual != next.IsManual) Doubt.Refuse(await LossOfAsync(client, present, next, context), context);
        else if (next.Keep < present.Keep || next.ForMs < present.ForMs)
        {
            await Confirmation.AskAsync(context, $"These keys have kept {present.Keep} changes for "
                + $"{DurationText.Format((long)present.ForMs)}. "
                + "The lower limit deletes past values for good. Continue?");
        }
    }

    /// <summary>Returns null if a policy of the other kind inherits all past values.</summary>
    private static async Task<Doubt?> LossOfAsync(
        KvClient client, HistoryPolicy present, HistoryPolicy next, CtlContext context)
    {
        // Nodes of the preceding release may still run below the floor, where a policy need not inherit.
        var level = (await client.Admin.TopologyAsync(cancellation: context.Interrupted)).Level;
        if (present.IsManual && level.Number >= FeatureLevel.Floor.Number) return null;
        var reader = await client.HistoryReaderAsync(context.Interrupted, includesManual: present.IsManual);
        var pages = reader.PagesAsync(new KeyHistoryRequest(HistoryScope.Prefix, next.Prefix) { OmitsValues = true });
        var lost = await pages.SelectMany(step => step.Page.Keys.Where(
            history => history.Changes.Count > 1 && step.Page.Policies.Find(history.Key.Span)!.HasPrefix(present.Prefix.Span)))
            .FirstOrDefaultAsync(context.Interrupted);
        if (lost is null) return null;
        return new Doubt(
            $"the new history begins empty, which deletes past values, such as those of {Obstacle.Quoted(lost.Key)}",
            present.IsManual ? "Run 'sudo kvctl cluster finalize-upgrade' first"
                : "Keep --all, which has manual changes, too",
            "delete them");
    }
}

/// <summary>`history disable PREFIX`: ends the recording, and drops what was recorded.</summary>
internal sealed class HistoryDisableCommand : AdminCommand
{
    private readonly PolicyScope _scope = new("prefix from 'kvctl history list'");
    private readonly Option<bool> _yes = Doubt.Option();

    public HistoryDisableCommand() : base("disable", "end and delete the history of a prefix", "kvctl history disable '{shop}/'")
    {
        Arguments.Add(_scope.Prefix);
        AddOptions(_scope.All, _scope.Manual, _yes);
    }

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var (prefix, isManual) = _scope.Read(parse);
        var name = PolicyScope.NameOf(prefix, isManual);
        await using var client = await context.ConnectAsync();
        var exists = (await PolicySurvey.AskAsync(client, prefix, context.Interrupted)).Policies
            .Any(one => one.HasPrefix(prefix) && one.IsManual == isManual);
        if (exists && !parse.GetValue(_yes)) await Confirmation.AskAsync(context, $"This deletes the past values of {name}. Continue?");

        // --all and --manual share the empty prefix. Disabling the one that does not exist would remove the other.
        if (exists || prefix.Length > 0)
            await PolicySurvey.ChangeAsync(client, new ChangeRequest.DisableHistory(prefix), prefix, context.Settings.Timeout, context.Interrupted);
        var survey = await PolicySurvey.AskAsync(client, prefix, context.Interrupted);
        var left = string.Concat(survey.Policies.Select(policy =>
            $"The policy of {PolicyScope.NameOf(policy.Prefix.Span, policy.IsManual)} still applies.\n"));
        if (exists && survey.Policies is [{ IsManual: true }, ..])
            left += "Older manual changes may remain. 'sudo kvctl history purge' deletes them.\n";
        context.Print(PolicyDocument.Json(survey, exists), (exists ? $"The policy of {name} is removed.\n" : $"There is no policy of {name}.\n") + left);
        return ExitCode.Done;
    }
}

/// <summary>`history list`: lists the policies.</summary>
internal sealed class HistoryListCommand : CtlCommand
{
    private readonly Argument<string?> _prefix = Symbols.OptionalOperand("PREFIX",
        "only the histories that cover keys with this prefix");

    public HistoryListCommand() : base("list", "list the prefixes that have a history", "kvctl history list") => Arguments.Add(_prefix);

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var survey = await PolicySurvey.AskAsync(client, RawArguments.ToBytes(parse.GetValue(_prefix) ?? ""), context.Interrupted);
        context.Print(PolicyDocument.Json(survey), PolicyDocument.Text(survey));
        return ExitCode.Done;
    }
}
