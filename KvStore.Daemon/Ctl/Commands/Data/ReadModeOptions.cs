using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Data;

/// <summary>--quorum, --local and --nearest, which all reading verbs share.</summary>
internal sealed class ReadModeOptions
{
    public Option<bool> Quorum { get; } = Parameters.Flag("--quorum", "reflect every acknowledged strong write; linearizable");

    public Option<bool> Local { get; } = Parameters.Flag("--local", "ask the primary, or another replica if the primary cannot be reached (the default)");

    public Option<bool> Nearest { get; } = Parameters.Flag("--nearest", "ask any replica: the cheapest read; may be old");

    public Option[] All => [Quorum, Local, Nearest];

    /// <summary>What a person must know of an answer that is less than was asked for; null if it is not.</summary>
    public static string? Warning(ReadConsistency requested, ReadConsistency achieved, ulong? stalenessMs) =>
        requested != ReadConsistency.Local || achieved != ReadConsistency.Nearest ? null
        : stalenessMs is { } ms ? $"the primary cannot be reached, so another replica answered: writes of the last {ms} ms may be missing"
        : "the primary cannot be reached, so another replica answered: its data may be old";

    public ReadConsistency Consistency(ParseResult parse, ReadConsistency otherwise)
    {
        if (parse.GetValue(Quorum)) return ReadConsistency.Quorum;
        if (parse.GetValue(Nearest)) return ReadConsistency.Nearest;
        return parse.GetValue(Local) ? ReadConsistency.Local : otherwise;
    }
}
