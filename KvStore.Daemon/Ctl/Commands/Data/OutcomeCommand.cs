using System.CommandLine;
using System.Diagnostics;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Data;

/// <summary>`outcome ID --key KEY`: what became of a write that was sent with --request-id. It ends as the write would have ended.</summary>
internal sealed class OutcomeCommand : CtlCommand
{
    private readonly Argument<IdempotencyId> _id = Parameters.Operand<IdempotencyId>("ID", "the --request-id of the write", RequestIds.Expected, RequestIds.TryParse);
    private readonly Option<string?> _key = Parameters.Text("--key", "KEY", "a key that the write was about");
    private readonly Option<bool> _keyBase64 = Parameters.Flag("--key-base64", "KEY is in base64");

    public OutcomeCommand() : base("outcome", "see what became of a write, and end it if it has not taken effect", "kvctl outcome 1795360600000:order-7 --key order/7")
    {
        Arguments.Add(_id);
        Options.Add(_key);
        Options.Add(_keyBase64);
    }

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var id = parse.GetValue(_id);
        var word = parse.GetValue(_key) ?? throw new UsageException("--key is missing: the nodes that hold a key of the write know what became of it");
        var key = ValueSource.Key(word, parse.GetValue(_keyBase64));
        try
        {
            await using var client = await context.ConnectAsync(id);
            using var names = new NamesRequest(client);
            var start = Stopwatch.GetTimestamp();
            var result = await client.OutcomeAsync(id, key, context.Interrupted);
            var elapsedUs = (long)Stopwatch.GetElapsedTime(start).TotalMicroseconds;
            var nodes = await names.GetAsync();
            context.Print(WriteDocument.Json(key, WriteKind.Check, result, nodes, elapsedUs, id), WriteDocument.Text(key, WriteKind.Check, result, nodes, namesKey: false));
            return ExitCode.Done;
        }
        catch (KvException e)
        {
            // That no write was found is an answer here. If there was no answer, the write is as unknown as before.
            var error = CtlError.Of(e);
            if (error.Outcome == Outcome.None) error = error with { Outcome = Outcome.Unknown };
            var code = context.Fail(error, key, WriteMode.Strong.Name());
            return e.Code == KvError.NotFound ? ExitCode.Refused : code;
        }
    }
}
