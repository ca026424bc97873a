using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;

namespace KvStore.Daemon.Ctl.Commands.History;

/// <summary>`history purge KEY`: drops the past values of a key.</summary>
internal sealed class HistoryPurgeCommand : OrderCommand
{
    private readonly Argument<string> _key = Parameters.Name("KEY", "key whose past values must go");
    private readonly Option<bool> _keyBase64 = Parameters.Flag("--key-base64", "KEY is base64-encoded");

    public HistoryPurgeCommand() : base("purge", "delete the past values of a key", "kvctl history purge '{shop}/env/PASSWORD'")
    {
        Arguments.Add(_key);
        Options.Add(_keyBase64);
    }

    public override string Details =>
        "The current value stays, and the history lists the purge. The bytes leave the disks only with compaction and the WAL's retention.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var key = ValueSource.Key(parse.GetRequiredValue(_key), parse.GetValue(_keyBase64));
        await using var client = await context.ConnectAsync();
        var reader = await client.HistoryReaderAsync(context.Interrupted);
        await reader.ReadAsync(key, long.MaxValue, omitsValues: true);
        await client.Admin.PurgeHistoryAsync(key, context.Interrupted);
        var history = await reader.ReadAsync(key, omitsValues: true);
        var purge = history.Changes[0];
        context.Print(
            KeyChangeDocument.Json(history, purge),
            $"The past values of '{KeyText.Display(key)}' are deleted.\n"
            + (purge.Found ? "Its current value stays. If that is the secret, change or delete it, and purge again.\n" : ""));
        return ExitCode.Done;
    }
}
