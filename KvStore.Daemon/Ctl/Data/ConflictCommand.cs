using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>A command that acts on one conflict.</summary>
internal abstract class ConflictCommand : CtlCommand
{
    private readonly Argument<ConflictId> _id = Symbols.Operand(
        "ID", "conflict ID, from 'kvctl conflicts list'", "the id of a conflict", (string word, out ConflictId id) => ConflictId.TryParse(word, out id));

    protected ConflictCommand(string name, string description, string example) : base(name, description, example) => Arguments.Add(_id);

    public sealed override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var id = parse.GetValue(_id);
        await using var client = await context.ConnectAsync();
        using var names = new NamesRequest(client);
        var page = await client.Admin.ConflictsAsync(id, cancellation: context.Interrupted);
        if (page.Conflicts is not [var kept, ..] || kept.Id != id)
            return Missing(context, $"there is no conflict {id}: it was restored, or is older than 30 days");
        var now = await client.GetAsync(kept.Conflict.Key, ReadOptions.Quorum, context.Interrupted);
        return await RunAsync(client, kept, now, await names.GetAsync(), context);
    }

    /// <param name="now">The current record of the key.</param>
    protected abstract Task<int> RunAsync(KvClient client, KeptConflict kept, ReadResult now, NodeNames names, CtlContext context);

    protected static int Missing(CtlContext context, string message)
    {
        context.Fail(new RequestError(KvError.NotFound, message, Outcome.None));
        return ExitCode.NotFound;
    }
}
