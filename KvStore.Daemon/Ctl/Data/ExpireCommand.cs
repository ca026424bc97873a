using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`expire KEY DURATION|never`: changes only the expiry of a record.</summary>
internal sealed class ExpireCommand : CtlCommand
{
    private readonly Argument<string> _key = Symbols.Operand("KEY", "the key of the record");

    private readonly Argument<ulong> _ttlMs = Symbols.Operand<ulong>(
        "DURATION|never", "the new time to live, from now", $"'never' or {Symbols.ExpectedDuration}", TryParseTtl);

    private readonly WriteModeOptions _mode = new();
    private readonly KeyEncoding _keyBase64 = new("KEY is");

    public ExpireCommand() : base("expire", "change when a key expires, and keep its value", "kvctl expire user/42 30m")
    {
        Arguments.Add(_key);
        Arguments.Add(_ttlMs);

        // A script may pass --strong to all its writes.
        _mode.Strong.Hidden = true;
        AddOptions(_mode.Strong, _mode.IfVersion, _mode.IfHeld, _mode.RequestId, _mode.Quiet, _keyBase64);
    }

    public override string Details =>
        "It is a strong write, and gives the record a new revision. A key that is missing or has expired stays so, "
        + "and the status is 3. A key with a lease is not changed, and the status is 4.";

    public override bool KnowsTrace => true;

    public override bool WritesArguments => true;

    public override bool ServesPrograms => true;

    public override WriteOrigin OriginOf(ParseResult parse) => WriteOrigin.Manual();

    public override Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        context = _mode.OutputOf(parse, context);
        var key = _keyBase64.Key(parse, _key);
        var options = new WriteOptions(
            TtlMs: parse.GetValue(_ttlMs), Condition: _mode.Condition(parse) ?? WriteCondition.None,
            RequestId: _mode.IdOf(parse));
        return new WriteRun(context.ToTheEnd(), WriteKind.Expire, options, _mode.Held(parse, context, [key]))
            .RunAsync([key], default);
    }

    private static bool TryParseTtl(string word, out ulong ttlMs)
    {
        var isDuration = Symbols.TryParseDuration(word, out var ttl);
        ttlMs = WriteOperation.TtlMsOf(ttl);
        return isDuration || word == "never";
    }
}
