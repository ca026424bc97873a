using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Input;

namespace KvStore.Daemon.Ctl.Shared.Plans;

/// <summary>The options of the commands that show a plan.</summary>
internal sealed class PlanOptions
{
    public Option<bool> Plan { get; } = Symbols.Flag("--plan", "only list the keys that would be written and deleted");

    public Option<bool> Diff { get; } = Symbols.Flag("--diff", "show the changed lines of the values even without a terminal");

    public Option<bool> ShowSecrets { get; } = SecretKeys.Option();

    public Option<bool> Yes { get; } = Doubt.Option();

    /// <summary>For a command that lists its changes only in a dry run.</summary>
    public void RequirePlanForDiff(ParseResult parse)
    {
        if (parse.GetValue(Diff) && !parse.GetValue(Plan)) throw new UsageException("--diff needs --plan");
    }

    /// <summary>Values appear only on a terminal or on request, so that secrets stay out of logs.</summary>
    public PlanDetail DetailOf(ParseResult parse, CtlContext context) =>
        !parse.GetValue(Diff) && !context.Streams.OutIsTerminal ? PlanDetail.Keys
        : SecretKeys.AreMasked(parse.GetValue(ShowSecrets), context) ? PlanDetail.MaskedValues
        : PlanDetail.Values;
}
