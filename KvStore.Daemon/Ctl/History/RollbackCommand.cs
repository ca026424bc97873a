using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.History;

/// <summary>`rollback`: gives a key, or the keys with a prefix, the records that their history shows.</summary>
internal sealed class RollbackCommand : CtlCommand
{
    private readonly Argument<string?> _key = Parameters.OptionalOperand("KEY", "key whose last change is undone");
    private readonly Option<string?> _prefix = Parameters.Text("--prefix", "PREFIX", "roll back all keys with this prefix; needs --to");
    private readonly Option<string?> _to = Parameters.Text("--to", "WHEN", "a time or an age, such as 14:31 or 10m; for one key also a revision");
    private readonly Option<bool> _skip =
        Parameters.Flag("--skip-incomplete", "with --prefix: leave the keys whose history does not reach back as they are, and exit with 10 then");
    private readonly Option<bool> _recorded =
        Parameters.Flag("--recorded-times", "go by the times that 'history show' lists, although the clocks have jumped or differ");
    private readonly KeyEncoding _keyBase64 = new("KEY or PREFIX is");
    private readonly PlanOptions _plan = new();

    public RollbackCommand() : base("rollback", "undo changes of keys that have a history", "kvctl rollback --prefix '{shop}/' --to 10m --plan")
    {
        Arguments.Add(_key);
        AddOptions(_prefix, _to, _plan.Plan, _plan.Diff, _plan.ShowSecrets, _skip, _recorded, _plan.Yes, _keyBase64);
    }

    public override string Details =>
        "Without a policy of its own, a prefix has only the changes of kvctl and the key browser undone. "
        + "It also deletes the keys that were created since. It writes nothing unless the history shows every key at that time, and "
        + "overwrites no key that changes meanwhile. It leaves a key whose old record has expired, or that has a lease, and then fails. "
        + "A rollback is a change itself, so a second one without --to undoes the first.";

    public override WriteOrigin OriginOf(ParseResult parse) => WriteOrigin.Manual(RollbackPlan.Message);

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var (name, isKey) = _keyBase64.KeyOrPrefix(parse, _key, _prefix);
        var to = parse.GetValue(_to);
        if (!isKey && to is null) throw new UsageException("--prefix needs --to; 'kvctl history show --prefix PREFIX' lists the times");
        if (isKey && parse.GetValue(_skip)) throw new UsageException($"{_skip.Name} needs --prefix");
        if (name.Length == 0) throw new UsageException("--prefix is empty, which would cover all keys: give at least one byte");
        if (to is not null) HistoryPoint.Check(_to.Name, to, takesRevision: isKey, context);
        if (to is null && parse.GetValue(_recorded)) throw new UsageException($"{_recorded.Name} needs --to");

        await using var client = await context.ConnectAsync();
        var point = to is null ? null : await HistoryPoint.OfAsync(_to.Name, to, client, name, context);
        if (parse.GetValue(_recorded)) point = point!.AsRecorded();
        var rollback = new RollbackPlan((long)client.ClusterTimeMs) { SkipsIncomplete = parse.GetValue(_skip) };
        await ReadAsync(await client.HistoryReaderAsync(context.Interrupted), rollback, name, isKey, point);
        if (rollback is { IsManual: true, IsEmpty: true }) throw NothingRecorded(name);
        if (!isKey && KeyPrefix.OpenEndOf(name, rollback.Keys.Select(one => one.ToArray())) is { } warning) context.Say($"kvctl: {warning}");
        if (rollback.IsManual) context.Say("kvctl: only manual changes are recorded here, so what programs have written stays");

        var plan = new KeyPlan(_plan.DetailOf(parse, context));
        await plan.ReadAsync(client, rollback.Keys, context);
        var writes = rollback.WritesOf(plan);
        if (to is null && writes.Count == 0 && plan.Counts is { Kept: > 0, Skipped: 0 })
            context.Say("kvctl: the last change wrote the same value again; --to goes further back, to a revision from 'kvctl history show'");
        if (to is null && rollback.FollowsRollback)
        {
            context.Say(
                "kvctl: this undoes a rollback, and brings back what that had undone; "
                + "--to goes further back, to a revision from 'kvctl history show'");
        }

        var run = new PlanRun(client, plan, name, context)
        {
            IsPlan = parse.GetValue(_plan.Plan),
            Asks = !parse.GetValue(_plan.Yes),

            // Go on past a changed key, because the history may be trimmed before the user can repeat the rollback.
            SkipsChanged = true,
            Changed = rollback.Changed,
            Risk = rollback.Risk,
        };
        return await run.RunAsync(writes);
    }

    private static KvException NothingRecorded(byte[] prefix) => new(
        KvError.NotFound, $"no manual change under '{KeyText.Display(prefix)}' is recorded since then, so nothing was changed")
    {
        Advice = "check the prefix and the time. Large imports and the writes of programs have no history here: use a backup, "
            + "'kvctl snapshot restore DIRECTORY --at TIME --prefix PREFIX --overwrite'",
    };

    private static async Task ReadAsync(KeyHistoryReader reader, RollbackPlan rollback, byte[] name, bool isKey, HistoryPoint? point)
    {
        try
        {
            if (!isKey) await rollback.AddPrefixAsync(reader, name, point!);
            else rollback.Add(await FolderHint.ReadKeyAsync(reader, name, point?.TimeMs ?? 0, "rollback"), point);
        }
        catch (KvException missing) when (missing.Code == KvError.NotFound && missing.Advice == KeyHistoryReader.EnableAdvice)
        {
            var restore = $"kvctl snapshot restore DIRECTORY --at TIME {(isKey ? "--key KEY" : "--prefix PREFIX")} --overwrite";
            throw new KvException(missing.Code, missing.Message) { Advice = $"use a backup: '{restore}'\n  {missing.Advice}" };
        }
    }
}
