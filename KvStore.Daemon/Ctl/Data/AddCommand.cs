using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`add KEY [N]`: adds to a counter, and prints the sum.</summary>
internal sealed class AddCommand : CtlCommand
{
    private readonly Argument<string> _key = Symbols.Operand("KEY", "the key of the counter");
    private readonly Argument<string?> _amount = Symbols.OptionalNumber("N", "a 64-bit integer, which may be negative (default: 1)");
    private readonly WriteModeOptions _mode = new();
    private readonly Option<TimeSpan?> _ttl = Symbols.Duration("--ttl", "time to live, if the key does not exist yet");
    private readonly Option<long?> _min = Bound("--min", "change nothing if the sum would be below N");
    private readonly Option<long?> _max = Bound("--max", "change nothing if the sum would be above N");
    private readonly KeyEncoding _keyBase64 = new("KEY is");

    public AddCommand() : base("add", "add to a counter atomically, and print the sum", "kvctl add visits 5")
    {
        Arguments.Add(_key);
        Arguments.Add(_amount);

        // A script may pass --strong to all its writes.
        _mode.Strong.Hidden = true;
        Option[] options = [_mode.Strong, _min, _max, _ttl, _mode.IfPresent, _mode.IfVersion, _mode.IfHeld, _mode.RequestId, _mode.Quiet, _keyBase64];
        foreach (var option in options) Options.Add(option);
        Exclusive(_mode.IfPresent, _mode.IfVersion);
    }

    public override string Details =>
        "A counter is a value that is a decimal 64-bit integer. A missing key counts as 0, and an existing one keeps "
        + "its expiry and its lease. A value of another form, an overflow, or a sum beyond --min or --max changes "
        + "nothing and ends with status 4. An add is always a strong write.";

    public override bool KnowsTrace => true;

    public override bool WritesArguments => true;

    public override Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        context = _mode.OutputOf(parse, context);
        var key = _keyBase64.Key(parse, _key);
        var word = parse.GetValue(_amount) ?? "1";
        var amount = Amounts.Parse(word) ?? throw new UsageException($"N: '{word}' is not {Amounts.Expected}");
        var (min, max) = (parse.GetValue(_min), parse.GetValue(_max));
        if (min > max) throw new UsageException("--min is above --max");
        var options = new WriteOptions(
            TtlMs: (ulong)(parse.GetValue(_ttl)?.TotalMilliseconds ?? 0), Condition: _mode.Condition(parse) ?? WriteCondition.None,
            RequestId: _mode.IdOf(parse));
        return new WriteRun(context.ToTheEnd(), WriteKind.Add, options, _mode.Held(parse, context, [key]))
            .RunAsync([key], WriteOperation.AddWithin(key, amount, min, max).Value);
    }

    private static Option<long?> Bound(string name, string description) => Symbols.Word<long?>(
        name, "N", description, Amounts.Expected, (string word, out long? bound) => (bound = Amounts.Parse(word)) is not null, otherwise: null);
}
