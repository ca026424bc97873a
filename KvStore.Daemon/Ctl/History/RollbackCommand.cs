using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Input;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.History;

/// <summary>`rollback`: gives a key, or the keys with a prefix, the records that their history shows.</summary>
internal sealed class RollbackCommand : RevertingCommand
{
    private readonly Argument<string?> _key = Symbols.OptionalOperand("KEY", "key whose last change is undone");
    private readonly Option<string?> _prefix = Symbols.Text("--prefix", "PREFIX", "roll back all keys with this prefix; needs --to");
    private readonly Option<string?> _to = Symbols.Text("--to", "WHEN", "a time or an age, such as 14:31 or 10m; for one key also a revision");
    private readonly Option<bool> _skip =
        Symbols.Flag("--skip-incomplete",
            "with --prefix: skip the keys whose value at that time is unknown, and then exit with 10");
    private readonly Option<bool> _recorded =
        Symbols.Flag("--recorded-times",
            "trust the times that 'history show' lists, although the clocks have jumped or differ");
    private readonly KeyEncoding _keyBase64 = new("KEY or PREFIX is");

    public RollbackCommand() : base("rollback", "return keys to their values at a time", "kvctl rollback --prefix '{shop}/' --to 10m --plan")
    {
        Arguments.Add(_key);
        AddOptions(_prefix, _to, Plan.Plan, Plan.Diff, Plan.ShowSecrets, _skip, _recorded, Plan.Yes, _keyBase64);
    }

    public override string Details =>
        "It reverts the recorded changes of all authors, and deletes the keys that were created since; 'undo' reverts "
        + "one command. By default, the history has only the changes made with kvctl or the key browser. "
        + "A rollback writes nothing unless the history has each changed key's value at that time. "
        + "It skips a key that a program has written unrecorded, that changes meanwhile, has a lease, or whose old "
        + "record has expired, and then exits with 10. "
        + "A rollback is a change itself, so a second one without --to undoes the first.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var (name, isKey) = _keyBase64.KeyOrPrefix(parse, _key, _prefix);
        var to = parse.GetValue(_to);
        if (!isKey && to is null) throw new UsageException("--prefix needs --to; 'kvctl history show --prefix PREFIX' lists the times");
        if (isKey && parse.GetValue(_skip)) throw new UsageException($"{_skip.Name} needs --prefix");
        if (name.Length == 0) throw new UsageException("--prefix is empty, which would cover all keys: give at least one byte");
        if (to is not null) PointArgument.Check(_to.Name, to, takesRevision: isKey, context);
        if (to is null && parse.GetValue(_recorded)) throw new UsageException($"{_recorded.Name} needs --to");

        await using var client = await context.ConnectAsync();
        var point = to is null ? null : await PointArgument.OfAsync(_to.Name, to, client, name, context);
        if (parse.GetValue(_recorded)) point = point!.AsRecorded();
        var plan = await PlanAsync(client, name, isKey, point, parse.GetValue(_skip), context);
        var written = plan.Written.Select(step => step.Key.ToArray());
        if (!isKey) Doubt.Collect(KeyPrefix.NeighbourOf(name, written, "roll that key back, too"), context);
        if (to is null && plan.Steps is [var last] && SurpriseOf(last) is { } surprise)
            context.Say($"kvctl: {surprise}; --to goes further back, to a revision from 'kvctl history show'");
        return await WriteAsync(client, plan, name, parse, context, namesKey: isKey);
    }

    private static string? SurpriseOf(UndoStep last) => last switch
    {
        { Write: null, Obstacle: null, CurrentBytes: not null } => "the last change wrote the same value again",
        { Authors: [{ Message: UndoPlan.RollbackMessage }] } => "this undoes a rollback, and brings back what that had undone",
        _ => null,
    };

    private static async Task<UndoPlan> PlanAsync(
        KvClient client, byte[] name, bool isKey, HistoryPoint? point, bool skipsIncomplete, CtlContext context)
    {
        try
        {
            var planner = await PlannerAsync(client, skipsIncomplete, context);
            if (!isKey) return await planner.RollBackAsync(name, point!);
            var reader = await client.HistoryReaderAsync(context.Interrupted);
            return await planner.RollBackAsync(await FolderHint.ReadKeyAsync(reader, name, point?.TimeMs ?? 0, "rollback"), point);
        }
        catch (KvException missing) when (missing.Code == KvError.NotFound && missing.Advice == KeyHistoryReader.EnableAdvice)
        {
            var restore = $"kvctl snapshot restore DIRECTORY --at TIME {(isKey ? "--key KEY" : "--prefix PREFIX")} --overwrite";
            throw new KvException(missing.Code, missing.Message) { Advice = $"use a backup: '{restore}'\n  {missing.Advice}" };
        }
    }
}
