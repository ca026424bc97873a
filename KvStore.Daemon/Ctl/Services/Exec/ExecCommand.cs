using System.CommandLine;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Services.Checks;
using KvStore.Daemon.Ctl.Services.Turns;
using KvStore.Daemon.Ctl.Services.Watching;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Fallback;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>`exec --env PREFIX -- CMD`: runs a command with records as its environment variables.</summary>
internal sealed class ExecCommand : CtlCommand
{
    private static readonly TimeSpan s_usualTrial = TimeSpan.FromSeconds(10);

    private readonly Option<string[]> _prefixes = Symbols.Repeated(
        "--env", "PREFIX", "required: each key with this prefix becomes a variable, and a later prefix wins",
        takesDashes: true);
    private readonly Option<bool> _mapNames = VariableNames.MapOption();
    private readonly Option<string[]> _allowed = Symbols.Repeated("--allow", "NAME", "accept this reserved name, such as PATH or LD_LIBRARY_PATH");
    private readonly Option<string?> _identity = AgeIdentity.Option();
    private readonly Option<TimeSpan> _wait = LeaseOptions.Wait("give up if the cluster is unavailable for this long");
    private readonly Option<bool> _restart = Symbols.Flag("--restart-on-change", "run CMD as a child, and restart it when the variables have changed");
    private readonly Option<TimeSpan?> _settle = RecordWatcher.SettleOption("restart CMD");
    private readonly Option<TimeSpan?> _stopTimeout = Symbols.Duration(
        "--stop-timeout", "the time from SIGTERM to SIGKILL (default 30s)");
    private readonly Option<string?> _fallback = Symbols.Text(
        "--fallback", "FILE", "also keep the last good values in this file, for a start in an outage or a halt");
    private readonly Option<TimeSpan?> _trial = Symbols.Duration(
        "--trial", "how long CMD must serve to prove its values (default 10s, tripled on the first host)");
    private readonly Option<string?> _check = HealthCheck.Option("count CMD as healthy only");
    private readonly Option<string?> _rolling = Symbols.Text(
        "--rolling", "KEY", "record whose turn it is in this key (default: one for the service and its first prefix)");
    private readonly Option<bool> _noRolling = Symbols.Flag("--no-rolling", "restart without waiting for a turn");
    private readonly Option<bool> _yes =
        Symbols.Flag(Doubt.OptionName, "start CMD even without any variable, or with values that stay encrypted");

    public ExecCommand() : base("exec", "run a command with keys as environment variables", """
        kvctl exec --env {shop}/env/ -- /usr/bin/shop
        kvctl exec --env {shop}/env/ --restart-on-change --fallback env.fallback \
          --check 'http://localhost:$PORT/health' -- /usr/bin/shop
        """)
    {
        AddOptions(_prefixes, _mapNames, _allowed, _identity, _wait, _restart, _settle, _stopTimeout, _fallback, _trial,
            _check, _rolling, _noRolling, _yes);
        Exclusive(_rolling, _noRolling);
    }

    public override string ChildUsage => ChildCommand.Usage;

    public override string Details =>
        "The key {shop}/env/PORT becomes the variable PORT. kvctl then replaces itself with CMD, so no shell sees the "
        + "values. CMD does not start if a key is an invalid variable name, or a reserved one such as LD_PRELOAD. "
        + "With --restart-on-change, the instances of a service restart one at a time. If CMD crashes with new values, "
        + "or fails --check, kvctl returns to the last good ones, and the other instances keep theirs.";

    public override bool IsService => true;

    public override bool FindsProgramItself => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        if (parse.GetValue(_prefixes) is not [_, ..] prefixes)
            throw new UsageException("--env is missing: give the prefix of the keys, such as {shop}/env/");
        if (context.Settings.Child is null) throw new UsageException("'exec' needs -- CMD: the command to run");
        var (allowed, restarts) = (parse.GetValue(_allowed) ?? [], parse.GetValue(_restart));
        if (allowed.FirstOrDefault(name => !EnvironmentSyntax.IsName(name)) is { } wrong)
            throw new UsageException($"--allow: '{wrong}' is not the name of one variable");
        foreach (var option in (Option[])[_settle, _stopTimeout, _trial, _check, _rolling, _noRolling])
            if (!restarts && parse.GetResult(option) is { Implicit: false })
                throw new UsageException($"{option.Name} works only with {_restart.Name}");

        if (prefixes.Contains("")) context.Say("kvctl: --env is empty, so it covers all keys");
        byte[][] keys = [.. prefixes.Select(RawArguments.ToBytes)];
        if (!restarts) return await RunProgramAsync(parse, keys, run: null, context);
        ServiceSource[] sources = [.. keys.Select(prefix => new ServiceSource(prefix))];
        _ = RollingOption.KeyOf(parse.GetValue(_rolling), sources);
        _ = HealthCheck.Of(parse.GetValue(_check), context);
        return await ReportedRun.RunAsync(sources, context, run => RunProgramAsync(parse, keys, run, context));
    }

    /// <param name="run">Null without --restart-on-change.</param>
    private async Task<int> RunProgramAsync(
        ParseResult parse, byte[][] prefixes, ReportedRun? run, CtlContext context)
    {
        var command = context.Settings.Child!.Checked(context.Streams.Environment);
        var environment = new CommandEnvironment(prefixes, parse.GetValue(_allowed) ?? [], parse.GetValue(_mapNames))
        {
            Identity = AgeIdentity.Of(parse.GetValue(_identity)),
            Insists = parse.GetValue(_yes),
        };
        var file = FallbackOf(parse, environment, context);
        using var status = new ServiceStatus(context);

        // Without restarts, kvctl will not be there to see the end of a trial.
        var trial = run is null ? TimeSpan.Zero : parse.GetValue(_trial) ?? s_usualTrial;
        var choice = new ValueChoice(trial, Random.Shared)
        {
            HasCheck = parse.GetValue(_check) is not null,
            TakesTurns = !parse.GetValue(_noRolling),
        };
        var supply = new ValueSupply(environment, choice, file, status.Pin, context.Warn);
        try
        {
            run?.Reporter.Report(new(ServiceState.Behind, Digests: null, ServiceStanding.Starting));
            await OfferFirstValuesAsync(parse, supply, status, context);
            if (run is not null) return await SuperviseAsync(parse, command, supply, status, run, context);
        }
        catch (KvException) when (choice.Standing() is { State: ServiceState.Rejected } refusal)
        {
            // The report of the exit must name the refused records.
            run?.Reporter.Report(refusal);
            throw;
        }
        finally
        {
            file?.DeleteIfRefused();
        }

        var values = choice.Start();
        choice.OnRunning(TimeSpan.Zero);
        supply.Publish(TimeSpan.Zero);

        // Otherwise `systemctl status` would say for good that the service is waiting.
        status.Show("");
        throw ChildProcess.Become(command, values.Variables, context);
    }

    private static async Task<Reading> FetchAsync(ValueSupply supply, CtlContext context)
    {
        var (environment, file) = (supply.Environment, supply.Fallback);
        try
        {
            return supply.Choice.Saved is null
                ? await FirstRead.FetchAsync(environment, context.Settings.Read, file is not null, context)
                : await FirstRead.FetchBrieflyAsync(environment, context);
        }
        catch (KvException failure) when (file is not null)
        {
            if (await file.OutageBehindAsync(failure, context.Interrupted) is { } outage) throw outage;
            throw;
        }
    }

    private async Task<int> SuperviseAsync(
        ParseResult parse, ChildCommand command, ValueSupply supply, ServiceStatus status, ReportedRun run,
        CtlContext context)
    {
        var watchers = supply.Environment.Prefixes.Select(prefix =>
            new RecordWatcher(prefix, new(), parse.GetValue(_settle), status, run.Client, context, supply.Fallback));
        await using var watches = new WatcherGroup([.. watchers], context.Interrupted);
        using var wakeup = new Wakeup();
        using var socket = new ProgramSocket(status, context);
        var key = RollingOption.KeyOf(
            parse.GetValue(_rolling), parse.GetValue(_noRolling), run.Reporter.Process, run.Reporter.Sources);
        await using var turn = key is null
            ? null
            : new TurnKeeper(key, run, watches, parse.GetValue(_trial) ?? s_usualTrial, wakeup.Set, context);
        var restarter = new Restarter(command, supply, watches, wakeup, run, context)
        {
            Turn = turn,
            Check = HealthCheck.Of(parse.GetValue(_check), context),
            Socket = socket,
            StopTimeout = (parse.GetValue(_stopTimeout) ?? ChildOptions.UsualStopTimeout)
                + RegisterCommand.DelayOf(command),
        };
        return (await restarter.RunAsync()).OwnCode;
    }

    private FallbackFile? FallbackOf(ParseResult parse, CommandEnvironment environment, CtlContext context)
    {
        var path = parse.GetValue(_fallback);
        if (path is null) return null;
        if (Path.GetFileName(path) is "") throw new UsageException("--fallback needs the path of a file");
        if (context.Settings.Read == ReadConsistency.Quorum)
        {
            throw new UsageException("--fallback may start CMD with old values: "
                + $"remove it, or remove --consistency strong ({GlobalOptions.ConsistencyVariable})");
        }

        return new FallbackFile(path, context.ClientOptions, environment.Prefixes, context.Warn)
        {
            SavesUntried = !parse.GetValue(_restart),
            Command = [.. context.Settings.Child!.Words.Select(RawArguments.ToBytes)],
        };
    }

    /// <exception cref="KvException">The command has no values to start with, or the token is refused.</exception>
    private async Task OfferFirstValuesAsync(
        ParseResult parse, ValueSupply supply, ServiceStatus status, CtlContext context)
    {
        await supply.LoadAsync(context.Interrupted);
        var hasCopy = supply.Choice.Saved is not null;
        var wait = parse.GetValue(_wait);
        try
        {
            var reading = await status.RetryOutagesAsync(
                () => FetchAsync(supply, context), hasCopy && wait == Timeout.InfiniteTimeSpan ? TimeSpan.Zero : wait);
            await supply.OfferFirstAsync(reading, context.Interrupted);
        }
        catch (KvException outage) when (hasCopy && (ServiceStatus.IsOutage(outage) || outage.HasOtherKey))
        {
            // A watch shows the cause itself, and keeps it current.
            var cause = parse.GetValue(_restart) ? "" : $": {ServiceStatus.Text(outage)}";
            supply.Choice.OnNoValues($"the cluster is unavailable{cause}");
        }

        var (records, program) = (supply.Choice.Wanted!.Records, context.Settings.Child!.Name);
        foreach (var prefix in parse.GetValue(_prefixes)!.Where((_, place) => records[place] is []))
            context.Say($"kvctl: no key begins with '{prefix}', so '{program}' gets no variables from there");
    }
}
