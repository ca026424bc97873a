using System.CommandLine;
using System.Text;
using KvStore.Daemon.Ctl.Data.Deploys;
using KvStore.Daemon.Ctl.Data.Queries;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Ctl.Shared.Rollouts;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`sync SOURCE PREFIX`: makes the keys under a prefix equal to a directory or an environment file.</summary>
internal sealed class SyncCommand : CtlCommand
{
    private const string Examples = "kvctl sync ./config '{shop}/config/' --prune\n"
        + "kvctl sync shop.env '{shop}/env/' --wait 2m --undo-on-failure";

    private readonly Argument<string> _source = Symbols.Name(
        "SOURCE", "directory, or file of settings in JSON, YAML, CSV or NAME=VALUE lines; - reads standard input");
    private readonly Argument<string> _prefix = Symbols.Name("PREFIX", "start of each key, which ends with a separator such as /");
    private readonly Option<bool> _prune = Symbols.Flag("--prune", "also delete the keys under PREFIX that SOURCE lacks");
    private readonly Option<bool> _trim = Symbols.Flag("--trim", "for a directory: remove the line break from each text file of one line");
    private readonly Option<bool> _check = Symbols.Flag("--check", "as --plan, but exit with 10 if anything differs");
    private readonly Option<string[]> _exclude =
        Symbols.Repeated("--exclude", "PATTERN", "neither store, compare nor prune what matches, such as /drafts/");
    private readonly Option<bool> _tracked =
        Symbols.Flag("--tracked", "for a directory in a git work tree: take only the files that git tracks");
    private readonly Option<bool> _strict = Symbols.Flag(
        "--strict", "also refuse plain secrets and JSON with comments, and let --yes overrule no doubt about SOURCE");
    private readonly Option<string?> _message =
        Symbols.Text("--message", "TEXT", "a note for the history, such as a commit id");
    private readonly Option<bool> _undo = Symbols.Flag(
        "--undo-on-failure", "with --wait: revert this change if it makes a previously healthy service fail");
    private readonly PlanOptions _plan = new();
    private readonly RolloutOptions _rollout = new();

    private readonly Option<string?> _format = Symbols.Word<string?>(
        "--format", "FORMAT", "for a file: env, dotenv, json, yaml or csv, as for import",
        "env, dotenv, json, yaml or csv",
        (string word, out string? format) => (format = word) is "env" or "dotenv" or "json" or "yaml" or "csv",
        otherwise: null);

    public SyncCommand() : base("sync", "make a prefix equal to a directory or a file", Examples)
    {
        Arguments.Add(_source);
        Arguments.Add(_prefix);
        _format.CompletionSources.Add("env", "dotenv", "json", "yaml", "csv");
        AddOptions(_prune, _exclude, _tracked, _strict, _trim, _plan.Plan, _check, _plan.Diff, _plan.ShowSecrets, _format, _message, _plan.Yes);
        AddOptions([_rollout.Wait, .. _rollout.Goal, _undo]);
        Exclusive(_rollout.Wait, _plan.Plan);
        Exclusive(_rollout.Wait, _check);
    }

    public override string Details =>
        "It writes only what differs, and overwrites no key that changes meanwhile. "
        + "Up to 1,000 changes are atomic if their keys share a {hash tag}. It skips what git ignores, "
        + "and never changes leased records, or a service's --rolling key. "
        + "With --wait, the exit status is 0 only if the services that "
        + "watch the keys use the new values (see 'kvctl services'), and the keys still equal SOURCE. "
        + "Otherwise it is 10.";

    public override WriteOrigin OriginOf(ParseResult parse)
    {
        var message = parse.GetValue(_message) ?? "";
        return Encoding.UTF8.GetByteCount(message) <= Author.MaxMessageBytes ? WriteOrigin.Manual(message)
            : throw new UsageException($"--message has at most {Author.MaxMessageBytes} bytes: shorten it");
    }

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var (prefix, prunes) = (RawArguments.ToBytes(parse.GetRequiredValue(_prefix)), parse.GetValue(_prune));
        var (isPlan, asks) = (parse.GetValue(_plan.Plan) || parse.GetValue(_check), !parse.GetValue(_plan.Yes));
        var (wait, goal) = (parse.GetValue(_rollout.Wait), _rollout.GoalOf(parse, prefix));
        if (wait is null && _rollout.Goal.Append(_undo).FirstOrDefault(IsGiven) is { } option)
            throw new UsageException($"{option.Name} works only with --wait, such as --wait 2m");

        // The keys of etcd need not begin with a separator.
        if (prunes || !EtcdKeys.Prefix.SequenceEqual(prefix)) KeyPrefix.RequireSeparator(prefix);
        var source = new SyncSource(parse.GetRequiredValue(_source), prefix, context)
        {
            Format = parse.GetValue(_format),
            Trims = parse.GetValue(_trim),
            IsStrict = parse.GetValue(_strict),
            TakesOnlyTracked = parse.GetValue(_tracked),
            Patterns = parse.GetValue(_exclude) ?? [],
        };
        var wanted = await source.LoadAsync();
        if (!source.HasContent && prunes)
            throw new UsageException("the source is empty, so --prune would delete all keys: check its path, or use 'kvctl delete --prefix'");
        var checks = parse.GetValue(_check);
        var needsEquality = !prunes && (checks || wait is not null);

        context.RetryBriefly();
        await using var client = await (wait is null ? context.ConnectAsync() : context.ConnectToAllAsync());
        var deploy = wait is not { } time ? null : new Deploy(client, goal, time, context)
        {
            Undoes = parse.GetValue(_undo),
            EqualsSource = EqualsSourceAsync,
            Compares = key => key.Span.StartsWith(prefix) && !source.IsExcluded(key.ToArray()),
        };
        if (deploy is not null) await deploy.AwaitCalmAsync();
        var (plan, writes, extra) = await CompareAsync(client, _plan.DetailOf(parse, context));
        Doubt?[] doubts =
            [KeyPrefix.EmptyPartOf(prefix), source.DoubtOf(plan), needsEquality && !checks ? DoubtOfWait(extra) : null];
        if (!isPlan) await DoubtAsync();
        if (!prunes && !needsEquality && extra.Count > 0)
            context.Say($"kvctl: the source lacks {Named(extra)}. Only --prune deletes such keys");
        if (deploy is not null) await deploy.PrepareAsync(plan, writes.Count > 0);
        var run = new PlanRun(client, plan, prefix, context)
        {
            IsPlan = isPlan,
            Asks = asks,
            NeedsNoUndo = parse.GetValue(_check),
            Sequel = deploy is null ? null : deploy.FinishAsync,
        };
        var code = await run.RunAsync(writes);
        if (checks && (writes.Count > 0 || code != ExitCode.Done)) return ExitCode.Partial;
        if (isPlan) await DoubtAsync();
        return code;

        Task DoubtAsync()
        {
            source.RequireNoStoredIgnored(extra);
            foreach (var doubt in doubts) Doubt.Collect(doubt, context);
            return EncryptedKey.CheckAsync(client, writes, WriteMode.Strong, context);
        }

        bool IsGiven(Option option) => parse.GetResult(option) is { Implicit: false };

        async Task<bool> EqualsSourceAsync() =>
            await CompareAsync(client, PlanDetail.Counts) is ({ Counts.Skipped: 0 }, [], _);

        async Task<(KeyPlan, List<WriteOperation>, List<byte[]> Extra)> CompareAsync(KvClient client, PlanDetail detail)
        {
            var plan = new KeyPlan(detail);
            await plan.ScanAsync(client, prefix, context);
            List<WriteOperation> writes = [.. wanted.Select(put => plan.Want(put)).OfType<WriteOperation>()];
            source.Exclude(plan);
            if (prunes) await source.ProtectAsync(plan);
            var extra = plan.OtherKeys.Where(key => plan.Has(key)).ToList();
            foreach (var key in needsEquality ? extra : [])
                plan.Skip(key, $"the source lacks {Named([key])}: --prune deletes it, and --exclude accepts it");
            writes.AddRange(plan.End(prunes));
            return (plan, writes, extra);
        }
    }

    private static Doubt? DoubtOfWait(List<byte[]> extra) => extra is [] ? null : new Doubt(
        $"the source lacks {Named(extra)}, so --wait could not confirm that the services run the source",
        "Delete such keys with --prune, or keep them with --exclude", "write the other keys, and exit with 10");

    private static string Named(List<byte[]> keys) =>
        $"'{KeyText.Display(keys[0])}'" + (keys.Count > 1 ? $" and {HumanText.Count(keys.Count - 1)} more" : "");
}
