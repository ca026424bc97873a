using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.History;

/// <summary>`history purge KEY`: drops the past values of a key.</summary>
internal sealed class HistoryPurgeCommand : OrderCommand
{
    private readonly Argument<string> _key = Parameters.Name("KEY", "key whose past values must go");
    private readonly KeyEncoding _keyBase64 = new("KEY is");

    public HistoryPurgeCommand() : base("purge", "delete the past values of a key", "kvctl history purge '{shop}/env/PASSWORD'")
    {
        Arguments.Add(_key);
        Options.Add(_keyBase64);
    }

    public override string Details =>
        "The current value stays, and the history lists the purge. The bytes leave the disks only with compaction and the WAL's retention.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var key = _keyBase64.Key(parse, _key);
        await using var client = await context.ConnectAsync();
        var reader = await client.HistoryReaderAsync(context.Interrupted);
        var changes = (await FolderHint.ReadKeyAsync(reader, key, sinceMs: 0, command: null)).Changes;

        // The last change has the current value, unless that has expired.
        var past = changes.Count(change => change.Found) - (changes is [.., var last] && last.IsLiveAt((long)client.ClusterTimeMs) ? 1 : 0);
        if (past == 0)
        {
            throw new KvException(KvError.NotFound, $"the history of '{KeyText.Display(key)}' has no past value, so nothing was purged")
            {
                Advice = changes is [.., { Found: true }] ? "if the current value is the secret, change or delete it first"
                    : "check its spelling with 'kvctl history show --prefix PREFIX'",
            };
        }

        await client.Admin.PurgeHistoryAsync(key, context.Interrupted);
        var history = await reader.ReadAsync(key, omitsValues: true);
        var purge = history.Changes[0];
        context.Print(
            KeyChangeDocument.Json(history, purge),
            $"Past values of '{KeyText.Display(key)}' deleted: {past}.\n"
            + "Copies remain in backups, and for a while in the nodes' WAL and tables.\n"
            + (purge.Found ? "Its current value stays. If that is the secret, change or delete it, and purge again.\n" : ""));
        return ExitCode.Done;
    }
}
