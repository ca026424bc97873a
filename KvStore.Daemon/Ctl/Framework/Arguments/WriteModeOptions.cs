using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Input;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Framework.Arguments;

/// <summary>The options that the writing commands share: mode, conditions, idempotency ID, --print-old and --quiet.</summary>
internal sealed class WriteModeOptions
{
    private readonly Option<WriteCondition?> _ifVersion = Symbols.Word<WriteCondition?>(
        "--if-version", "REVISION",
        "compare-and-swap: write only if the key has this revision or version (term.index), as 'get --json' prints "
        + "them; implies --strong",
        Conditions.Expected,
        (string word, out WriteCondition? value) =>
        {
            var ok = Conditions.TryParse(word, out var condition);
            value = condition;
            return ok;
        },
        otherwise: null);

    private readonly Option<IdempotencyId> _requestId = Symbols.Word<IdempotencyId>(
        "--request-id", "ID",
        "idempotency key: a retry returns the first write's outcome instead of writing again. "
        + "ID is a UUID, valid for one hour, or TIME:NAME with any unique NAME, valid until TIME (Unix time in ms, at "
        + "most 1h ahead); implies --strong",
        RequestIds.Expected, TryParseId, otherwise: default);

    public Option<bool> Strong { get; } =
        Symbols.Flag("--strong", "acknowledge when a quorum (two of three replicas) has the write on disk; linearizable (default)");

    public Option<bool> Fast { get; } = Symbols.Flag("--fast", "acknowledge when the primary has the write on disk; it is replicated asynchronously");

    public Option<bool> IfPresent { get; } = Symbols.Flag("--if-present", "write only if the key exists; implies --strong");

    public Option<bool> IfHeld { get; } =
        Symbols.Flag("--if-held", "write only while the surrounding 'kvctl lock' is held; keys need the lock's {hash tag}; implies --strong");

    public Option<bool> PrintOld { get; } = Symbols.Flag("--print-old", "print the value that the key had, of at most 64 KiB; implies --strong");

    public Option<bool> Yes { get; } = Doubt.Option();

    public Option<bool> Quiet { get; } = new("--quiet", "-q") { Description = "print only errors" };

    public Option IfVersion => _ifVersion;

    public Option RequestId => _requestId;

    public WriteCondition? Condition(ParseResult parse) => parse.GetValue(IfPresent) ? WriteCondition.IfPresent : parse.GetValue(_ifVersion);

    /// <summary>The lock that must guard the write of these keys. Null without --if-held.</summary>
    /// <exception cref="UsageException">There is no such lock.</exception>
    public HeldLock? Held(ParseResult parse, CtlContext context, IEnumerable<byte[]> keys) =>
        parse.GetValue(IfHeld) ? HeldLock.For(keys, context.Streams.Environment) : null;

    /// <summary>Returns the context that prints the results, or discards them with --quiet.</summary>
    /// <exception cref="UsageException">--quiet together with an option that asks for output.</exception>
    public CtlContext OutputOf(ParseResult parse, CtlContext context)
    {
        if (!parse.GetValue(Quiet)) return context;
        if (context.Settings.Json || parse.GetValue(PrintOld))
            throw new UsageException($"{Quiet.Name} and {(context.Settings.Json ? "--json" : PrintOld.Name)} cannot be used together");
        return context.WithoutResults();
    }

    /// <summary>None if it was not given.</summary>
    public IdempotencyId IdOf(ParseResult parse) => parse.GetValue(_requestId);

    /// <summary>Returns the requested mode. Conditions, idempotency IDs and stored values need a quorum, so they imply strong.</summary>
    /// <param name="readsValues">Whether an operation adds, or returns the old value.</param>
    /// <param name="readsExpiry">Whether an operation keeps the record's expiry, or changes only that.</param>
    /// <exception cref="UsageException">--fast together with one of these.</exception>
    public WriteMode Mode(
        ParseResult parse, WriteMode otherwise, bool conditional, bool readsValues = false, bool readsExpiry = false)
    {
        if (readsExpiry && parse.GetValue(Fast))
            throw new UsageException("a write that keeps or changes an expiry is always strong: leave out --fast");
        conditional |= parse.GetValue(IfHeld);
        readsValues |= readsExpiry || parse.GetValue(PrintOld);
        if (readsValues && parse.GetValue(Fast)) throw new UsageException("a write that adds, or prints the old value, is always strong: leave out --fast");
        if (conditional && parse.GetValue(Fast)) throw new UsageException("a write with a condition is always strong: leave out --fast");
        if (!IdOf(parse).IsNone && parse.GetValue(Fast)) throw new UsageException("a write with --request-id is always strong: leave out --fast");
        if (conditional || readsValues || !IdOf(parse).IsNone || parse.GetValue(Strong)) return WriteMode.Strong;
        return parse.GetValue(Fast) ? WriteMode.Fast : otherwise;
    }

    public static bool TryParseId(string word, out IdempotencyId id) => RequestIds.TryParse(RawArguments.ToBytes(word), out id);
}
