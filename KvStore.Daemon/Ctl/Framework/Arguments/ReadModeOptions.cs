using System.CommandLine;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Framework.Arguments;

/// <summary>--quorum, --local and --nearest, which all reading commands share.</summary>
internal sealed class ReadModeOptions
{
    public Option<bool> Quorum { get; } = Symbols.Flag("--quorum", "confirm each read with a majority, so that it depends on no clock");

    public Option<bool> Local { get; } =
        Symbols.Flag("--local", "also answer in an outage, from the primary or else from another replica; may be stale");

    public Option<bool> Nearest { get; } = Symbols.Flag("--nearest", "read from any replica: cheapest, but may be stale");

    public Option[] All => [Quorum, Local, Nearest];

    /// <summary>Returns the warning for a read that got a weaker consistency than requested, or null.</summary>
    public static string? Warning(ReadConsistency requested, ReadConsistency achieved, ulong? stalenessMs) =>
        requested != ReadConsistency.Local || achieved != ReadConsistency.Nearest ? null
        : stalenessMs is { } ms ? $"the primary cannot be reached, so another replica answered: writes of the last {ms} ms may be missing"
        : "the primary cannot be reached, so another replica answered: its data may be stale";

    /// <summary>Tells the user of a default read that has failed how to get an answer.</summary>
    public static RequestError Advised(RequestError error, ReadConsistency requested) =>
        requested == ReadConsistency.Default && error.Code is KvError.Unavailable or KvError.DeadlineExceeded
            ? error with { Advice = "'kvctl cluster status' says what is wrong; --local accepts data that may be stale" }
            : error;

    public ReadConsistency Consistency(ParseResult parse, ReadConsistency otherwise)
    {
        if (parse.GetValue(Quorum)) return ReadConsistency.Quorum;
        if (parse.GetValue(Nearest)) return ReadConsistency.Nearest;
        return parse.GetValue(Local) ? ReadConsistency.Local : otherwise;
    }
}
