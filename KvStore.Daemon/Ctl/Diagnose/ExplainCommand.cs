using System.CommandLine;
using KvStore.Daemon.Ctl.Diagnose.Documents;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Protocol.Client;

namespace KvStore.Daemon.Ctl.Diagnose;

/// <summary>`explain KEY`: shows the key's partition, the state of its replicas, and which requests would succeed now.</summary>
internal sealed class ExplainCommand : CtlCommand
{
    private readonly Argument<string> _key = Symbols.Operand("KEY", "the key; it need not exist");
    private readonly KeyEncoding _keyBase64 = new("KEY is");

    public ExplainCommand() : base("explain", "show a key's partition and its replicas' state", "kvctl explain user/42")
    {
        Arguments.Add(_key);
        Options.Add(_keyBase64);
    }

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var key = _keyBase64.Key(parse, _key);
        context.Key = key;
        await using var client = await context.ConnectAsync();
        var reply = await client.Admin.ExplainAsync(key, cancellation: context.Interrupted);
        context.Print(ExplainDocument.Json(key, reply), ExplainDocument.Text(key, reply));
        return ExitCode.Done;
    }
}
