using System.CommandLine;
using KvStore.Daemon.Ctl.Data.Documents;
using KvStore.Daemon.Ctl.Data.Queries;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`conflicts delete`: removes discarded writes from the journal.</summary>
internal sealed class ConflictsDeleteCommand : CtlCommand
{
    private const int AtOnce = 128;

    private readonly Argument<string[]> _ids = Symbols.OptionalOperands("ID", "conflict IDs, from 'kvctl conflicts list'");
    private readonly Option<bool> _all = Symbols.Flag("--all", "delete all conflicts");

    public ConflictsDeleteCommand() : base("delete", "delete discarded writes for good", "kvctl conflicts delete 17.318.0")
    {
        Arguments.Add(_ids);
        Options.Add(_all);
    }

    public override string Details => "No key changes. It also works on a full disk. With --json, it prints each deleted conflict.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var ids = (parse.GetValue(_ids) ?? []).Select(IdOf).ToHashSet();
        if (ids.Count > 0 == parse.GetValue(_all)) throw new UsageException("give either the IDs of conflicts, or --all");
        await using var client = await context.ConnectToAllAsync();
        var names = new NodeNames(client.KnownTopology!);
        var found = await ConflictListing.ListAsync(client, key: null, context.Interrupted);
        if (ids.Count > 0) found.RemoveAll(kept => !ids.Contains(kept.Id));
        var output = context.ToTheEnd();
        try
        {
            foreach (var some in found.Chunk(AtOnce))
            {
                await Task.WhenAll(some.Select(kept => client.Admin.EndConflictAsync(kept.Id, cancellation: context.Interrupted).AsTask()));
                foreach (var kept in context.Settings.Json ? some : []) output.Print(ConflictDocument.Json(kept, names));
            }
        }
        catch (KvException failure)
        {
            return context.Fail(CtlError.Of(failure, isHalfDone: true) with { Advice = "repeat the command to delete the rest" });
        }

        if (!context.Settings.Json) output.Print($"Deleted {HumanText.Count(found.Count)} {(found.Count == 1 ? "conflict" : "conflicts")}.\n");
        return ExitCode.Done;
    }

    private static ConflictId IdOf(string word) =>
        ConflictId.TryParse(word, out var id) ? id : throw new UsageException($"'{word}' is not the id of a conflict");
}
