using System.CommandLine;
using KvStore.Daemon.Ctl.Data.Documents;
using KvStore.Daemon.Ctl.Data.Queries;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`conflicts list`: lists the discarded writes, the oldest of each partition first.</summary>
internal sealed class ConflictsListCommand : CtlCommand
{
    private readonly Option<string?> _key = Symbols.Text("--key", "KEY", "list only the conflicts of this key");
    private readonly KeyEncoding _keyBase64 = new("KEY is");

    public ConflictsListCommand() : base("list", "list fast writes discarded in conflicts", "kvctl conflicts list") =>
        AddOptions(_key, _keyBase64);

    public override string Details =>
        "A node that is cut off from a partition's primary still accepts fast writes, and merges them later. "
        + "If another write to the same key wins, the cluster keeps the discarded write for 30 days.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var key = parse.GetValue(_key) is { } word ? _keyBase64.Key(parse, word) : null;
        context.Key = key;
        await using var client = await context.ConnectToAllAsync();
        var names = new NodeNames(client.KnownTopology!);
        var found = await ConflictListing.ListAsync(client, key, context.Interrupted);
        if (!context.Settings.Json) context.Print(ConflictDocument.Table(found, names));
        else foreach (var kept in found) context.Print(ConflictDocument.Json(kept, names));
        return ExitCode.Done;
    }
}
