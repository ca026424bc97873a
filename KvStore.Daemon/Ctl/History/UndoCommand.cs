using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.History.Documents;
using KvStore.Daemon.Input;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.History;

/// <summary>`undo`: lists the recent manual commands. `undo ID` gives the keys of one their previous records.</summary>
internal sealed class UndoCommand : RevertingCommand
{
    private readonly Argument<string?> _id = Symbols.OptionalOperand("ID", "the command to undo; without it, kvctl lists the ids");
    private readonly Option<string?> _prefix = Symbols.Text("--prefix", "PREFIX", "look only at the keys with this prefix");
    private readonly Option<bool> _skip =
        Symbols.Flag("--skip-incomplete", "leave out the keys that cannot be restored, and exit with 10 then");
    private readonly Option<string?> _by = Symbols.Text(
        "--by", "AUTHOR",
        $"the command's author, if several have used ID: a token's name, or {RecordedCommand.WithoutToken}");
    private readonly KeyEncoding _keyBase64 = new("PREFIX is");
    private readonly Option<bool>[] _withId;

    public UndoCommand() : base("undo", "list recent commands, or revert one of them", "kvctl undo 3f9c21d07ab4 --plan")
    {
        Arguments.Add(_id);
        _withId = [Plan.Plan, Plan.Diff, Plan.ShowSecrets, _skip, Plan.Yes];
        AddOptions([_prefix, _by, .. _withId, _keyBase64]);
    }

    public override string Details =>
        "It restores the previous values of the keys that one command changed, and touches no other key. "
        + "It writes nothing if one of those keys has another value by now, or the history lacks some of the command's "
        + "changes. You can repeat an undo, and undo it.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var (id, prefix) = (parse.GetValue(_id), _keyBase64.Prefix(parse, parse.GetValue(_prefix)));
        if (!parse.GetValue(_keyBase64)) KeyPrefix.RefuseWildcard(prefix);
        if (id is null && Array.Find(_withId, parse.GetValue) is { } option)
            throw new UsageException($"{option.Name} needs ID; 'kvctl undo' alone lists the ids");
        var by = parse.GetValue(_by);
        if (id is null && by is not null) throw new UsageException("--by needs ID; 'kvctl undo' alone lists the ids");
        if (id is not null && !ChangeStamp.IsId(id))
            throw new UsageException($"ID must be {ChangeStamp.ExpectedId}: 'kvctl undo' lists the ids. For a key, use 'kvctl rollback KEY'");

        await using var client = await context.ConnectAsync();
        var planner = await PlannerAsync(client, parse.GetValue(_skip), context);
        planner.Scopes = await TokenScopes.UnderAsync(prefix, client, context);
        if (id is null) return List(await ExplainedAsync(planner.ListAsync(prefix), prefix), context);
        var plan = await ExplainedAsync(planner.UndoAsync(id, prefix, by), prefix);
        if (!context.Settings.Json) context.Say($"kvctl: command {plan.Command}");
        return await WriteAsync(client, plan, prefix.Length > 0 ? prefix : plan.Command!.Prefix.ToArray(), parse, context);
    }

    private static int List(List<RecordedCommand> commands, CtlContext context)
    {
        if (context.Settings.Json) commands.ForEach(command => context.Print(CommandDocument.Json(command)));
        else context.Print(CommandTable.Text(commands, context.Streams));
        return ExitCode.Done;
    }

    /// <summary>Adds the remedy to the failures of a search.</summary>
    private static async Task<T> ExplainedAsync<T>(Task<T> search, byte[] prefix)
    {
        try
        {
            return await search;
        }
        catch (KvException denied) when (denied.Code == KvError.Unauthorized)
        {
            throw new KvException(denied.Code, denied.Message) { Advice = "give --prefix with a prefix that the token may read" };
        }
        catch (KvException missing) when (missing.Code == KvError.NotFound && prefix.Length == 0)
        {
            throw new KvException(missing.Code, "this cluster keeps no history")
            {
                Advice = "'sudo kvctl history enable --manual' records later commands",
            };
        }
    }
}
