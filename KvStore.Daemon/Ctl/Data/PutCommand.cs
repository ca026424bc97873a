using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`put KEY VALUE`: stores a value.</summary>
internal sealed class PutCommand : CtlCommand
{
    private static readonly Doubt s_emptyInput = new(
        "the VALUE - reads standard input, which is empty",
        "Check the command that writes it, use --value=- for the text -", "store an empty value");

    private readonly Argument<string> _key = Symbols.Operand("KEY", "the key, 1 to 4096 bytes");
    private readonly Argument<string?> _value = Symbols.OptionalOperand(
        "VALUE", "the value; - reads standard input, and a leading @ is refused, unless -- comes after KEY");
    private readonly Option<string?> _literal = Symbols.Literal("--value", "TEXT", "use this text literally as the value, instead of VALUE");
    private readonly WriteModeOptions _mode = new();
    private readonly Option<TimeSpan?> _ttl = Symbols.Duration("--ttl", "time to live: the key expires after this duration");
    private readonly Option<bool> _keepTtl =
        Symbols.Flag("--keep-ttl", "keep the key's expiry and lease; implies --strong");

    private readonly Option<bool> _ifAbsent = Symbols.Flag("--if-absent", "write only if the key does not exist; implies --strong");
    private readonly KeyEncoding _keyBase64 = new("KEY is");
    private readonly Option<bool> _valueBase64 =
        Symbols.Flag("--value-base64", "the value is base64-encoded, also if it is read from a file or standard input");

    public PutCommand() : base("put", "set the value of a key", "kvctl put user/42 Ada --ttl 30m")
    {
        Arguments.Add(_key);
        Arguments.Add(_value);
        Option[] conditions = [_ifAbsent, _mode.IfPresent, _mode.IfVersion];
        Option[] options =
        [
            _literal, _mode.Strong, _mode.Fast, _ttl, _keepTtl, .. conditions, _mode.IfHeld, _mode.PrintOld,
            _mode.RequestId, _mode.Quiet, _mode.Yes, _keyBase64, _valueBase64,
        ];
        foreach (var option in options) Options.Add(option);
        Exclusive(_mode.Strong, _mode.Fast);
        Exclusive(_ttl, _keepTtl);
        Exclusive(conditions);
    }

    public override string Details =>
        "A put replaces the key's expiry, too: without --ttl or --keep-ttl, the key never expires. "
        + "To store a file, use 'kvctl put KEY - < FILE'.";

    public override bool KnowsTrace => true;

    public override bool WritesArguments => true;

    public override bool ServesPrograms => true;

    public override WriteOrigin OriginOf(ParseResult parse) => WriteOrigin.Manual();

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        context = _mode.OutputOf(parse, context);
        var condition = parse.GetValue(_ifAbsent) ? WriteCondition.IfAbsent : _mode.Condition(parse);
        var options = new WriteOptions(
            _mode.Mode(parse, context.Settings.Write, condition is not null, readsExpiry: parse.GetValue(_keepTtl)),
            TtlMs: (ulong)(parse.GetValue(_ttl)?.TotalMilliseconds ?? 0),
            Condition: condition ?? WriteCondition.None,
            RequestId: _mode.IdOf(parse))
        {
            KeepsTtl = parse.GetValue(_keepTtl),
            ReturnsPrevious = parse.GetValue(_mode.PrintOld),
        };
        var key = _keyBase64.Key(parse, _key);
        var held = _mode.Held(parse, context, [key]);
        var value = await ValueAsync(parse, context);
        var run = new WriteRun(context.ToTheEnd(), WriteKind.Put, options, held);
        if (value.Length <= Limits.ValueBytes) return await run.RunAsync([key], value);
        var tooLarge = new RequestError(KvError.TooLarge, $"the value has more than {Limits.ValueBytes >> 20} MiB, which is the limit", Outcome.NotApplied);
        return context.ToTheEnd().Fail(tooLarge with { Advice = "compress it, or split it over several keys" }, key, options.Mode.Name());
    }

    private async Task<byte[]> ValueAsync(ParseResult parse, CtlContext context)
    {
        var (operand, literal, base64) = (parse.GetValue(_value), parse.GetValue(_literal), parse.GetValue(_valueBase64));
        if (operand is null) return ValueSource.Literal(literal ?? throw new UsageException($"'put' needs VALUE: {_value.Description}"), base64);
        if (literal is not null) throw new UsageException("VALUE and --value cannot be used together");

        // In `put -- KEY -` the dashes protect the key, and scripts rely on `-` being standard input there. In `put KEY -- VALUE` they can only mean the value.
        if (IsBehindDashes(_value) && !IsBehindDashes(_key)) return ValueSource.Literal(operand, base64);
        var value = await ValueSource.ReadValueAsync(
            operand, base64, Limits.ValueBytes, context.Streams.OpenInput, context.Interrupted);
        if (operand == "-" && value is []) Doubt.Refuse(s_emptyInput, context);
        return value;

        bool IsBehindDashes(Argument argument) => RawArguments.StoodBehindDashes(parse.GetResult(argument)!.Tokens[0].Value);
    }
}
