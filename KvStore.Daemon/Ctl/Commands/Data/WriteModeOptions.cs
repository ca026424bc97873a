using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Data;

/// <summary>--strong, --fast, --if-version and --request-id, which the writing verbs share.</summary>
internal sealed class WriteModeOptions
{
    private readonly Option<WriteCondition?> _ifVersion = Parameters.Word<WriteCondition?>(
        "--if-version", "REVISION", "only if the record has this revision or version; implies --strong",
        Conditions.Expected,
        (string word, out WriteCondition? value) =>
        {
            var ok = Conditions.TryParse(word, out var condition);
            value = condition;
            return ok;
        },
        otherwise: null);

    private readonly Option<IdempotencyId> _requestId = Parameters.Word<IdempotencyId>(
        "--request-id", "ID", "an id TIME:NAME; until TIME (ms since 1970, at most an hour ahead), a repeated write is not done twice, but says what became of the first; implies --strong",
        RequestIds.Expected, RequestIds.TryParse, otherwise: default);

    public Option<bool> Strong { get; } = Parameters.Flag("--strong", "answer when two of three replicas have it on disk; linearizable (the default)");

    public Option<bool> Fast { get; } = Parameters.Flag("--fast", "answer when the primary has it on disk");

    public Option IfVersion => _ifVersion;

    public Option RequestId => _requestId;

    public WriteCondition? Condition(ParseResult parse) => parse.GetValue(_ifVersion);

    /// <summary>None if it was not given.</summary>
    public IdempotencyId IdOf(ParseResult parse) => parse.GetValue(_requestId);

    /// <summary>The mode that was asked for. A majority decides about conditions and remembers ids, so they ask for strong.</summary>
    /// <exception cref="UsageException">--fast together with one of these.</exception>
    public WriteMode Mode(ParseResult parse, WriteMode otherwise, bool conditional)
    {
        if (conditional && parse.GetValue(Fast)) throw new UsageException("a write with a condition is always strong: leave out --fast");
        if (!IdOf(parse).IsNone && parse.GetValue(Fast)) throw new UsageException("a write with --request-id is always strong: leave out --fast");
        if (conditional || !IdOf(parse).IsNone || parse.GetValue(Strong)) return WriteMode.Strong;
        return parse.GetValue(Fast) ? WriteMode.Fast : otherwise;
    }
}
