using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.History.Documents;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Input;
using KvStore.Daemon.Notation;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.History;

/// <summary>`history enable PREFIX`: begins to record the changes of keys, or changes the limits.</summary>
internal sealed class HistoryEnableCommand : OrderCommand
{
    private readonly Argument<string> _prefix = Parameters.Name("PREFIX", "start of the keys");

    private readonly Option<long?> _keep =
        Parameters.Number("--keep", "N", $"the most changes of one key (default {HistoryPolicy.DefaultKeep})", 2, HistoryPolicy.MaxKeep);

    private readonly Option<TimeSpan?> _for = Parameters.Duration("--for", "how long a replaced or deleted value is kept (default 30d)");

    private readonly Option<bool> _yes = Parameters.Flag("--yes", "do not ask on a terminal before a limit is lowered");

    public HistoryEnableCommand() : base("enable", "record the changes of the keys with a prefix", "kvctl history enable '{shop}/'")
    {
        Arguments.Add(_prefix);
        AddOptions(_keep, _for, _yes);
    }

    public override string Details => "It returns when every later change is recorded. Repeat it to change a limit; the other one stays.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var prefix = ValueSource.Key(parse.GetRequiredValue(_prefix), base64: false);
        KeyPrefix.RefuseWildcard(prefix);
        var change = new ChangeRequest.EnableHistory(prefix, (ushort)(parse.GetValue(_keep) ?? 0), (ulong)(parse.GetValue(_for)?.TotalMilliseconds ?? 0));
        if (change.ForMs is > 0 and < HistoryPolicy.MinForMs) throw new UsageException("--for must be at least 1s");
        await using var client = await context.ConnectAsync();
        var present = new HistoryPolicies([.. (await PolicySurvey.AskAsync(client, prefix, context.Interrupted)).Policies]).Find(prefix);
        var before = present?.HasPrefix(prefix) == true ? present : null;
        var (keep, forMs) = (change.Keep > 0 ? change.Keep : before?.Keep ?? HistoryPolicy.DefaultKeep,
            change.ForMs > 0 ? change.ForMs : before?.ForMs ?? HistoryPolicy.DefaultForMs);
        if (keep < present?.Keep || forMs < present?.ForMs)
        {
            context.Say($"kvctl: these keys have kept {present.Keep} changes for {DurationText.Format((long)present.ForMs)}. "
                + "The lower limit deletes past values for good");
            if (!parse.GetValue(_yes)) await Confirmation.AskAsync(context, "Continue?");
        }

        await PolicySurvey.ChangeAsync(client, change, prefix, context.Settings.Timeout, context.Interrupted);
        var survey = await PolicySurvey.AskAsync(client, prefix, context.Interrupted);
        var policy = survey.Policies.FirstOrDefault(one => one.HasPrefix(prefix)) ?? throw HistoryPoint.Refusal(
            "another operator has disabled this history meanwhile", "see 'sudo kvctl history list'");
        context.Print(
            PolicyDocument.Json(survey, changed: (before?.Keep, before?.ForMs) != (policy.Keep, policy.ForMs)),
            $"Each key under '{KeyText.Display(prefix)}' keeps its last {policy.Keep} changes, for {DurationText.Format((long)policy.ForMs)}.\n");
        return ExitCode.Done;
    }
}

/// <summary>`history disable PREFIX`: ends the recording, and drops what was recorded.</summary>
internal sealed class HistoryDisableCommand : OrderCommand
{
    private readonly Argument<string> _prefix = Parameters.Name("PREFIX", "prefix from 'kvctl history list'");
    private readonly Option<bool> _yes = Parameters.Flag("--yes", "do not ask on a terminal");

    public HistoryDisableCommand() : base("disable", "end the history of a prefix, and delete it", "kvctl history disable '{shop}/'")
    {
        Arguments.Add(_prefix);
        Options.Add(_yes);
    }

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var prefix = ValueSource.Key(parse.GetRequiredValue(_prefix), base64: false);
        var name = $"'{KeyText.Display(prefix)}'";
        await using var client = await context.ConnectAsync();
        var exists = (await PolicySurvey.AskAsync(client, prefix, context.Interrupted)).Policies.Any(one => one.HasPrefix(prefix));
        if (exists && !parse.GetValue(_yes)) await Confirmation.AskAsync(context, $"This deletes the past values under {name}. Continue?");
        await PolicySurvey.ChangeAsync(client, new ChangeRequest.DisableHistory(prefix), prefix, context.Settings.Timeout, context.Interrupted);
        var survey = await PolicySurvey.AskAsync(client, prefix, context.Interrupted);
        var left = string.Concat(survey.Policies.Select(policy => $"The policy of '{KeyText.Display(policy.Prefix.Span)}' still applies.\n"));
        context.Print(PolicyDocument.Json(survey, exists), (exists ? $"The policy of {name} is removed.\n" : $"There is no policy of {name}.\n") + left);
        return ExitCode.Done;
    }
}

/// <summary>`history list`: lists the policies.</summary>
internal sealed class HistoryListCommand : CtlCommand
{
    private readonly Argument<string?> _prefix = Parameters.OptionalOperand("PREFIX", "only the policies that apply under this prefix");

    public HistoryListCommand() : base("list", "list the prefixes that have a history", "kvctl history list") => Arguments.Add(_prefix);

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var survey = await PolicySurvey.AskAsync(client, RawArguments.ToBytes(parse.GetValue(_prefix) ?? ""), context.Interrupted);
        context.Print(PolicyDocument.Json(survey), PolicyDocument.Text(survey));
        return ExitCode.Done;
    }
}
