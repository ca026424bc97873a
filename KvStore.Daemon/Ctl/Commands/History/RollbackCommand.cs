using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Plans;
using KvStore.Daemon.Ctl.Queries;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.History;

/// <summary>`rollback`: gives a key, or the keys with a prefix, the records that their history shows.</summary>
internal sealed class RollbackCommand : CtlCommand
{
    private readonly Argument<string?> _key = Parameters.OptionalOperand("KEY", "key whose last change is undone");
    private readonly Option<string?> _prefix = Parameters.Text("--prefix", "PREFIX", "roll back all keys with this prefix; needs --to");
    private readonly Option<string?> _to = Parameters.Text("--to", "WHEN", "a time or an age, such as 14:31 or 10m; for one key also a revision");
    private readonly Option<bool> _skip =
        Parameters.Flag("--skip-incomplete", "with --prefix: leave the keys whose history does not reach back as they are, and exit with 10 then");
    private readonly Option<bool> _yes = Parameters.Flag("--yes", "do not ask on a terminal before keys are deleted");
    private readonly Option<bool> _keyBase64 = Parameters.Flag("--key-base64", "KEY or PREFIX is base64-encoded");
    private readonly PlanOptions _plan = new();

    public RollbackCommand() : base("rollback", "undo changes of keys that have a history", "kvctl rollback --prefix '{shop}/' --to 10m --plan")
    {
        Arguments.Add(_key);
        foreach (var option in (Option[])[_prefix, _to, _plan.Plan, _plan.Diff, _skip, _yes, _keyBase64]) Options.Add(option);
    }

    public override string Details =>
        "It also deletes the keys that were created since. It writes nothing unless the history shows every key at that time, and "
        + "overwrites no key that changes meanwhile. A rollback is a change itself, so a second one without --to undoes the first.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var (key, prefix, to) = (parse.GetValue(_key), parse.GetValue(_prefix), parse.GetValue(_to));
        if (key is null == prefix is null) throw new UsageException("give either KEY or --prefix");
        if (prefix is not null && to is null) throw new UsageException("--prefix needs --to; 'kvctl history show --prefix PREFIX' lists the times");
        if (prefix is null && parse.GetValue(_skip)) throw new UsageException($"{_skip.Name} needs --prefix");
        if (prefix == "") throw new UsageException("--prefix is empty, which would cover all keys: give at least one byte");
        var name = ValueSource.Key(key ?? prefix!, parse.GetValue(_keyBase64));
        if (to is not null) HistoryPoint.Check(_to.Name, to, takesRevision: key is not null, context);
        if (prefix is not null && KeyPlan.IsInName(name[^1]))
            context.Say($"kvctl: the prefix '{KeyText.Display(name)}' ends within a name, so it also covers longer names");

        await using var client = await context.ConnectAsync();
        var reader = await client.HistoryReaderAsync(context.Interrupted);
        var point = to is null ? null : HistoryPoint.Of(_to.Name, to, client, context);
        var rollback = new RollbackPlan((long)client.ClusterTimeMs) { SkipsIncomplete = parse.GetValue(_skip) };
        if (key is null) await rollback.AddPrefixAsync(reader, name, point!);
        else rollback.Add(await reader.ReadAsync(name, point?.TimeMs ?? 0), point);
        if (rollback.ExpiredKey is { } expired)
            context.Say($"kvctl: old records that have expired by now do not return, such as that of '{KeyText.Display(expired.Span)}'");

        var plan = new KeyPlan(_plan.DetailOf(parse, context));
        await plan.ReadAsync(client, rollback.Keys, context);
        var writes = rollback.WritesOf(plan);
        foreach (var reason in rollback.Skipped) context.Say($"kvctl: skipped: {reason}");
        if (to is null && writes.Count == 0 && plan.Counts.Kept > 0 && plan.LeasedKey is null)
            context.Say("kvctl: the last change wrote the same value again; --to goes further back, to a revision from 'kvctl history show'");
        var code = await PlanRun.RunAsync(client, plan, writes, parse.GetValue(_plan.Plan), !parse.GetValue(_yes), context);
        return code == ExitCode.Done && rollback.Skipped.Count > 0 ? ExitCode.Partial : code;
    }
}
