using System.CommandLine;
using KvStore.Core.Rollouts;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;

namespace KvStore.Daemon.Ctl.Shared.Rollouts;

/// <summary>The options with which `services` and `sync` wait for services.</summary>
internal sealed class RolloutOptions
{
    private readonly Option<long?> _min =
        Symbols.Number("--min", "N", "require at least this many services (default 1)", 1, ushort.MaxValue);
    private readonly Option<string[]> _names =
        Symbols.Repeated("--service", "NAME",
            "require and count only this service, named by its systemd unit or else its program");
    private readonly Option<bool> _ignoreLost =
        Symbols.Flag("--ignore-lost", "ignore services that have exited or not reported for 15 s");

    public Option<TimeSpan?> Wait { get; } =
        Symbols.Duration("--wait", "wait up to this long until each service reports that it uses the current values");

    public Option[] Goal => [_min, _names, _ignoreLost];

    /// <exception cref="UsageException">A name is empty.</exception>
    public RolloutGoal GoalOf(ParseResult parse, byte[] prefix)
    {
        var names = parse.GetValue(_names) ?? [];
        return names.Contains("")
            ? throw new UsageException("--service is empty: give a name from the column SERVICE of 'kvctl services'")
            : new RolloutGoal(prefix, (int?)parse.GetValue(_min), parse.GetValue(_ignoreLost)) { Names = names };
    }
}
