using System.CommandLine;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Children;
using KvStore.Daemon.Ctl.Commands.Data;
using KvStore.Daemon.Ctl.Commands.Services;
using KvStore.Daemon.Ctl.Commands.Watching;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Commands.Exec;

/// <summary>`exec --env PREFIX -- CMD`: runs a command with records as its environment variables.</summary>
internal sealed class ExecCommand : CtlCommand
{
    private static readonly TimeSpan s_usualStopTimeout = TimeSpan.FromSeconds(30);

    private readonly Option<string?> _prefix = Parameters.Text("--env", "PREFIX", "required: each key with this prefix becomes a variable, without the prefix");
    private readonly Option<string[]> _allowed = Parameters.Repeated("--allow", "NAME", "accept this reserved name, such as PATH or LD_LIBRARY_PATH");
    private readonly Option<TimeSpan> _wait = LeaseOptions.Wait("give up if the cluster is unavailable for this long");
    private readonly Option<bool> _restart = Parameters.Flag("--restart-on-change", "run CMD as a child, and restart it when the variables have changed");
    private readonly Option<TimeSpan?> _settle = RecordFollower.SettleOption("restart CMD");
    private readonly Option<TimeSpan?> _stopTimeout = Parameters.Duration("--stop-timeout", "at a restart, the time from SIGTERM to SIGKILL (default 30s)");

    public ExecCommand() : base("exec", "run a command with keys as environment variables", "kvctl exec --env shop/env/ -- /usr/bin/shop")
    {
        foreach (Option option in (Option[])[_prefix, _allowed, _wait, _restart, _settle, _stopTimeout]) Options.Add(option);
    }

    public override string ChildUsage => ChildCommand.Usage;

    public override string Details =>
        "The key shop/env/PORT becomes the variable PORT. kvctl then replaces itself with CMD, so no shell sees the values. "
        + "CMD does not start if a key is no variable name, or a reserved one such as LD_PRELOAD.";

    public override bool IsService => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var prefix = parse.GetValue(_prefix) ?? throw new UsageException("--env is missing: give the prefix of the keys, such as shop/env/");
        var command = context.Settings.Child ?? throw new UsageException("'exec' needs -- CMD: the command to run");
        var (allowed, restarts) = (parse.GetValue(_allowed) ?? [], parse.GetValue(_restart));
        if (allowed.FirstOrDefault(name => !EnvironmentSyntax.IsName(name)) is { } wrong)
            throw new UsageException($"--allow: '{wrong}' is not the name of one variable");
        var (settle, stopTimeout) = (parse.GetValue(_settle), parse.GetValue(_stopTimeout));
        if (!restarts && (settle ?? stopTimeout) is not null)
            throw new UsageException($"{(settle is null ? _stopTimeout : _settle).Name} works only with {_restart.Name}");

        var environment = new CommandEnvironment(RawArguments.ToBytes(prefix), allowed);
        using var status = new ServiceStatus(context);
        var variables = await status.RetryOutagesAsync(() => FetchAsync(environment, context), parse.GetValue(_wait));
        if (variables.Count == 0) context.Say($"kvctl: no key begins with '{prefix}', so '{command.Name}' gets no variables from kvd");
        if (restarts) return await new Restarter(command, environment, stopTimeout ?? s_usualStopTimeout, status, context).RunAsync(variables, settle);

        // Otherwise `systemctl status` would say for good that the service is waiting.
        status.Show("");
        throw ChildProcess.Become(command, variables, context);
    }

    private static async Task<List<(string Name, string Value)>> FetchAsync(CommandEnvironment environment, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var request = new ScanRequest { Consistency = context.Settings.Read, Prefix = environment.Prefix, LimitRecords = Limits.ScanRecords };
        var (records, bytes, achieved) = (new List<ScanRecord>(), 0L, request.Consistency);
        await foreach (var page in client.ScanAsync(request, context.Interrupted))
        {
            if (page.Achieved == ReadConsistency.Nearest) achieved = page.Achieved;
            records.AddRange(page.Records);
            bytes += page.Records.Sum(record => (long)record.Key.Length - environment.Prefix.Length + record.Value.Length);

            // These records are too many already, and will be refused. A wrong prefix may cover the whole store.
            if (bytes > CommandEnvironment.MaxBytes) break;
        }

        if (ReadModeOptions.Warning(request.Consistency, achieved, stalenessMs: null) is { } warning) context.Say($"kvctl: {warning}");
        return environment.Of(records);
    }
}
