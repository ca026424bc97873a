using System.CommandLine;
using System.Diagnostics;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`outcome ID --key KEY`: resolves a write that was sent with --request-id, and exits with the status that the write would have had.</summary>
internal sealed class OutcomeCommand : CtlCommand
{
    private readonly Argument<IdempotencyId> _id =
        Symbols.Operand<IdempotencyId>("ID", "the --request-id of the write", RequestIds.Expected, WriteModeOptions.TryParseId);
    private readonly Option<string?> _key = Symbols.Text("--key", "KEY", "a key of the write (required)");
    private readonly KeyEncoding _keyBase64 = new("KEY is");

    public OutcomeCommand() : base("outcome", "check if a write was applied; abort it if not", "kvctl outcome 1795360600000:order-7 --key order/7")
    {
        Arguments.Add(_id);
        AddOptions(_key, _keyBase64);
    }

    public override string Details =>
        "Use it after a write with --request-id has ended with status 6 (outcome unknown). "
        + "If the write was not applied, this command aborts it, so that it cannot be applied later. "
        + "If the write added to counters, the command shows the first sum.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var id = parse.GetValue(_id);
        var word = parse.GetValue(_key) ?? throw new UsageException("--key is missing: it selects the partition that knows the write's outcome");
        var key = _keyBase64.Key(parse, word);
        try
        {
            await using var client = await context.ConnectAsync(id);
            using var names = new NamesRequest(client);
            var start = Stopwatch.GetTimestamp();
            var result = await client.OutcomeAsync(id, key, context.Interrupted);
            var elapsedUs = (long)Stopwatch.GetElapsedTime(start).TotalMicroseconds;
            var nodes = await names.GetAsync();
            context.Print(
                WriteDocument.Json(key, WriteKind.Check, result, nodes, elapsedUs, id),
                WriteDocument.Text(key, WriteKind.Check, result, nodes, namesKey: false));
            return ExitCode.Done;
        }
        catch (KvException e)
        {
            // NotFound is a definite answer here. Without a reply, the outcome of the write stays unknown.
            var error = CtlError.Of(e);
            if (error.Outcome == Outcome.None) error = error with { Outcome = Outcome.Unknown };
            var code = context.Fail(error, key, WriteMode.Strong.Name());
            return e.Code == KvError.NotFound ? ExitCode.Refused : code;
        }
    }
}
