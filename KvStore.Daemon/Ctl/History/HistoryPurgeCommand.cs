using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.History;

/// <summary>`history purge`: drops the past values of a key, or of the keys with a prefix.</summary>
internal sealed class HistoryPurgeCommand : AdminCommand
{
    private const int AtOnce = 32;

    private readonly Argument<string?> _key = Symbols.OptionalOperand("KEY", "key whose past values must go");
    private readonly Option<string?> _prefix = Symbols.Text("--prefix", "PREFIX", "purge all keys with this prefix");
    private readonly Option<bool> _yes = Doubt.Option();
    private readonly KeyEncoding _keyBase64 = new("KEY or PREFIX is");

    public HistoryPurgeCommand() : base("purge", "delete the past values of keys", "kvctl history purge '{shop}/env/PASSWORD'")
    {
        Arguments.Add(_key);
        AddOptions(_prefix, _yes, _keyBase64);
    }

    public override string Details =>
        "The current value stays, and the history lists the purge. The purged bytes stay on disk until compaction and "
        + "the WAL have both dropped them.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var (name, isKey) = _keyBase64.KeyOrPrefix(parse, _key, _prefix);
        if (name.Length == 0) throw new UsageException("--prefix is empty, which would cover all keys: give at least one byte");
        if (isKey && parse.GetValue(_yes)) throw new UsageException("--yes needs --prefix");
        var subject = $"{(isKey ? "" : "the keys under ")}'{KeyText.Display(name)}'";
        await using var client = await context.ConnectAsync();
        var reader = await client.HistoryReaderAsync(context.Interrupted);
        var histories = isKey ? [await FolderHint.ReadKeyAsync(reader, name, sinceMs: 0, "history purge")]
            : await reader.PagesAsync(new KeyHistoryRequest(HistoryScope.Prefix, name) { OmitsValues = true })
                .SelectMany(step => step.Page.Keys).ToListAsync(context.Interrupted);
        var nowMs = (long)client.ClusterTimeMs;
        var purged = histories.FindAll(history => PastValuesOf(history, nowMs) > 0);
        if (purged.Count == 0)
        {
            throw new KvException(KvError.NotFound, $"the history of {subject} has no past value, so nothing was purged")
            {
                Advice = histories.Exists(history => history.Changes is [.., { Found: true }])
                    ? "if the current value is the secret, change or delete it first"
                    : "check its spelling with 'kvctl history show --prefix PREFIX'",
            };
        }

        var keys = purged.Select(history => history.Key.ToArray());
        if (!isKey) Doubt.Refuse(KeyPrefix.NeighbourOf(name, keys, "purge that key, too"), context);
        var past = purged.Sum(history => PastValuesOf(history, nowMs));
        if (!isKey && !parse.GetValue(_yes))
            await Confirmation.AskAsync(context, $"Past values to delete: {past}, of {purged.Count} keys. "
                + "No rollback can bring them back. Current values stay. Continue?");
        var output = context.ToTheEnd();
        var staying = await PurgeAsync(client, reader, purged, output);
        if (output.Settings.Json) return ExitCode.Done;
        output.Print($"Past values of {subject} deleted: {past}.\n"
            + "Copies remain in backups, and for a while in the nodes' WAL and tables.\n");
        if (!isKey)
            output.Print("Current values stay. If one is the secret, roll back or delete it, and purge again.\n");
        else if (staying > 0)
            output.Print("Its current value stays. If that is the secret, change or delete it, and purge again.\n");
        return ExitCode.Done;
    }

    /// <summary>The last change has the current value, unless that has expired.</summary>
    private static int PastValuesOf(KeyHistory history, long nowMs) =>
        history.Changes.Count(change => change.Found) - (history.Changes is [.., var last] && last.IsLiveAt(nowMs) ? 1 : 0);

    /// <summary>Returns how many of the keys have a value. With --json, it prints each purge.</summary>
    private static async Task<int> PurgeAsync(KvClient client, KeyHistoryReader reader, List<KeyHistory> keys, CtlContext context)
    {
        var staying = 0;
        foreach (var some in keys.Chunk(AtOnce))
        {
            foreach (var history in await Task.WhenAll(some.Select(PurgeOneAsync)))
            {
                if (context.Settings.Json) context.Print(KeyChangeDocument.Json(history, history.Changes[0]));
                if (history.Changes[0].Found) staying++;
            }
        }

        return staying;

        async Task<KeyHistory> PurgeOneAsync(KeyHistory history)
        {
            await client.Admin.PurgeHistoryAsync(history.Key.ToArray(), context.Interrupted);
            return await reader.ReadAsync(history.Key, omitsValues: true);
        }
    }
}
