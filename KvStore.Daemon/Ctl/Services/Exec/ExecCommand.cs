using System.CommandLine;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Services.Watching;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>`exec --env PREFIX -- CMD`: runs a command with records as its environment variables.</summary>
internal sealed class ExecCommand : CtlCommand
{
    private readonly Option<string[]> _prefixes = Parameters.Repeated(
        "--env", "PREFIX", "required: each key with this prefix becomes a variable, and a later prefix wins",
        takesDashes: true);
    private readonly Option<bool> _mapNames = VariableNames.MapOption();
    private readonly Option<string[]> _allowed = Parameters.Repeated("--allow", "NAME", "accept this reserved name, such as PATH or LD_LIBRARY_PATH");
    private readonly Option<string?> _identity = AgeIdentity.Option();
    private readonly Option<TimeSpan> _wait = LeaseOptions.Wait("give up if the cluster is unavailable for this long");
    private readonly Option<bool> _restart = Parameters.Flag("--restart-on-change", "run CMD as a child, and restart it when the variables have changed");
    private readonly Option<TimeSpan?> _settle = RecordFollower.SettleOption("restart CMD");
    private readonly Option<TimeSpan?> _stopTimeout = Parameters.Duration("--stop-timeout", "at a restart, the time from SIGTERM to SIGKILL (default 30s)");

    public ExecCommand() : base("exec", "run a command with keys as environment variables", "kvctl exec --env {shop}/env/ -- /usr/bin/shop") =>
        AddOptions(_prefixes, _mapNames, _allowed, _identity, _wait, _restart, _settle, _stopTimeout);

    public override string ChildUsage => ChildCommand.Usage;

    public override string Details =>
        "The key {shop}/env/PORT becomes the variable PORT. kvctl then replaces itself with CMD, so no shell sees the values. "
        + "CMD does not start if a key is no variable name, or a reserved one such as LD_PRELOAD.";

    public override bool IsService => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        if (parse.GetValue(_prefixes) is not [_, ..] prefixes)
            throw new UsageException("--env is missing: give the prefix of the keys, such as {shop}/env/");
        var command = context.Settings.Child ?? throw new UsageException("'exec' needs -- CMD: the command to run");
        var (allowed, restarts) = (parse.GetValue(_allowed) ?? [], parse.GetValue(_restart));
        if (allowed.FirstOrDefault(name => !EnvironmentSyntax.IsName(name)) is { } wrong)
            throw new UsageException($"--allow: '{wrong}' is not the name of one variable");
        var (settle, stopTimeout) = (parse.GetValue(_settle), parse.GetValue(_stopTimeout));
        if (!restarts && (settle ?? stopTimeout) is not null)
            throw new UsageException($"{(settle is null ? _stopTimeout : _settle).Name} works only with {_restart.Name}");

        if (prefixes.Contains("")) context.Say("kvctl: --env is empty, so it covers all keys");
        var environment =
            new CommandEnvironment([.. prefixes.Select(RawArguments.ToBytes)], allowed, parse.GetValue(_mapNames))
            {
                Identity = AgeIdentity.Of(parse.GetValue(_identity)),
                Warn = doubt => context.Say($"kvctl: {doubt}"),
            };
        using var status = new ServiceStatus(context);
        var records = await status.RetryOutagesAsync(() => FetchAsync(environment, context), parse.GetValue(_wait));
        var variables = await environment.OfAsync(records, context.Interrupted);
        foreach (var prefix in prefixes.Where((_, place) => records[place] is []))
            context.Say($"kvctl: no key begins with '{prefix}', so '{command.Name}' gets no variables from there");
        if (restarts)
        {
            await using var watches = new FollowerGroup(
                [.. environment.Prefixes.Select(prefix => new RecordFollower(prefix, new(), settle, status, context))],
                context.Interrupted);
            var restarter = new Restarter(command, environment, records, variables, watches, context);
            return await restarter.RunAsync(stopTimeout ?? ChildOptions.UsualStopTimeout);
        }

        // Otherwise `systemctl status` would say for good that the service is waiting.
        status.Show("");
        throw ChildProcess.Become(command, variables, context);
    }

    private static async Task<ScanRecord[][]> FetchAsync(CommandEnvironment environment, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var records = new List<ScanRecord[]>();
        foreach (var prefix in environment.Prefixes) records.Add(await ScanAsync(client, prefix, environment, context));
        return [.. records];
    }

    private static async Task<ScanRecord[]> ScanAsync(
        KvClient client, byte[] prefix, CommandEnvironment environment, CtlContext context)
    {
        var request = new ScanRequest { Consistency = context.Settings.Read, Prefix = prefix, LimitRecords = Limits.ScanRecords };
        var (records, bytes, achieved) = (new List<ScanRecord>(), 0L, request.Consistency);
        await foreach (var page in client.ScanAsync(request, context.Interrupted))
        {
            if (page.Achieved == ReadConsistency.Nearest) achieved = page.Achieved;
            var selected = environment.Select(prefix, page.Records);
            records.AddRange(selected);
            bytes += selected.Sum(record => (long)record.Key.Length - prefix.Length + record.Value.Length);

            // These records are too many already, and will be refused. A wrong prefix may cover the whole store.
            if (bytes > CommandEnvironment.MaxBytes) break;
        }

        if (ReadModeOptions.Warning(request.Consistency, achieved, stalenessMs: null) is { } warning) context.Say($"kvctl: {warning}");
        return [.. records];
    }
}
