using System.CommandLine;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Input;
using KvStore.Daemon.Ctl.Plans;
using KvStore.Daemon.Ctl.Snapshots;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Data;

/// <summary>`sync SOURCE PREFIX`: makes the keys under a prefix equal to a directory or an environment file.</summary>
internal sealed class SyncCommand : CtlCommand
{
    private readonly Argument<string> _source = Parameters.Name("SOURCE", "directory, or file of NAME=VALUE lines");
    private readonly Argument<string> _prefix = Parameters.Name("PREFIX", "start of each key, which ends with a separator such as /");
    private readonly Option<bool> _prune = Parameters.Flag("--prune", "also delete the keys under PREFIX that SOURCE lacks");
    private readonly Option<bool> _trim = Parameters.Flag("--trim", "for a directory: remove the line break from each file of one line");
    private readonly Option<bool> _check = Parameters.Flag("--check", "as --plan, but exit with 10 if anything differs");
    private readonly Option<bool> _yes = Parameters.Flag("--yes", "do not ask on a terminal before keys are deleted");
    private readonly PlanOptions _plan = new();

    private readonly Option<string?> _format = Parameters.Word<string?>(
        "--format", "FORMAT", "for a file: env (default) or dotenv, as for import", "env or dotenv",
        (string word, out string? format) => (format = word) is "env" or "dotenv", otherwise: null);

    public SyncCommand() : base("sync", "make a prefix equal to a directory or an env file", "kvctl sync ./config '{shop}/config/' --prune")
    {
        Arguments.Add(_source);
        Arguments.Add(_prefix);
        _format.CompletionSources.Add("env", "dotenv");
        foreach (var option in (Option[])[_prune, _trim, _plan.Plan, _check, _plan.Diff, _format, _yes]) Options.Add(option);
    }

    public override string Details =>
        "It writes only what differs, and overwrites no key that changes meanwhile. Under one hash tag, up to 1,000 changes are atomic. "
        + "It skips .git, and leaves records with a lease alone.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var (prefix, prunes) = (RawArguments.ToBytes(parse.GetRequiredValue(_prefix)), parse.GetValue(_prune));
        if (KeyPlan.IsInName(prefix[^1]))
            throw new UsageException($"the prefix '{KeyText.Display(prefix)}' ends within a name: add a separator such as /");
        var wanted = await LoadAsync(parse.GetRequiredValue(_source), parse.GetValue(_format), parse.GetValue(_trim), prefix, context);
        if (wanted.Count == 0 && prunes)
            throw new UsageException("the source is empty, so --prune would delete all keys: check its path, or use 'kvctl delete --prefix'");

        context.RetryBriefly();
        await using var client = await context.ConnectAsync();
        var plan = new KeyPlan(_plan.DetailOf(parse, context));
        await plan.ScanAsync(client, prefix, context);
        List<WriteOperation> writes = [.. wanted.Select(put => plan.Want(put)).OfType<WriteOperation>()];
        writes.AddRange(plan.End(prunes));
        var code = await PlanRun.RunAsync(client, plan, writes, parse.GetValue(_plan.Plan) || parse.GetValue(_check), !parse.GetValue(_yes), context);
        return parse.GetValue(_check) && writes.Count > 0 ? ExitCode.Partial : code;
    }

    private static async Task<IReadOnlyCollection<WriteOperation>> LoadAsync(string source, string? format, bool trims, byte[] prefix, CtlContext context)
    {
        var isFolder = Directory.Exists(source);
        if (isFolder && format is not null) throw new UsageException($"--format is for a file, but '{source}' is a directory");
        if (!isFolder && trims) throw new UsageException($"--trim is for a directory, but '{source}' is none");
        try
        {
            if (isFolder) return new FolderRecords(source, prefix, context.Interrupted) { Trims = trims }.Load().Puts;
            await using var input = SnapshotPath.Open(source);
            var dialect = format == "dotenv" ? EnvironmentDialect.Dotenv : EnvironmentDialect.Env;
            var puts = await EnvironmentRecords.LoadAsync(input, prefix, dialect, doubt => context.Say($"kvctl: {doubt}"), context.Interrupted);
            return [.. puts.Values];
        }
        catch (FormatException e)
        {
            throw new KvException(KvError.BadFile, isFolder ? e.Message : $"{source}: {e.Message}") { Advice = "nothing was written" };
        }
    }
}
