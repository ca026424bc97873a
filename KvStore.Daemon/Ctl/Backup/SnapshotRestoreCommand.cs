using System.CommandLine;
using KvStore.Daemon.Ctl.Backup.Restoring;
using KvStore.Daemon.Ctl.Backup.Saving;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup;

/// <summary>`snapshot restore FILE`: writes the records of a snapshot into a cluster, all of them or those with a prefix.</summary>
internal sealed class SnapshotRestoreCommand : CtlCommand
{
    private readonly SnapshotSource _source;
    private readonly Option<bool> _merge = Symbols.Flag("--merge", "restore into a cluster that has data: add the missing keys, and keep the existing ones");
    private readonly Option<bool> _tokens = Symbols.Flag("--tokens", "with --merge: also add the missing tokens, except those that this cluster has revoked");
    private readonly Option<string?> _onlyToken =
        Symbols.Text("--only-token", "NAME", "restore only this token, unless this cluster has revoked it, and no keys");
    private readonly Option<string?> _prefix = Symbols.Text("--prefix", "PREFIX", "restore only keys with this prefix; needs --merge or --overwrite");
    private readonly Option<string?> _key = Symbols.Text("--key", "KEY", "restore only this key; needs --merge or --overwrite");
    private readonly Option<bool> _overwrite =
        Symbols.Flag("--overwrite", "with --key or --prefix: also replace changed records, and delete those that the snapshot lacks");
    private readonly PlanOptions _plan = new();
    private readonly KeyEncoding _keyBase64 = new("KEY or PREFIX is");

    public SnapshotRestoreCommand() : base("restore", "load a snapshot into a running cluster", """
        kvctl snapshot restore before-upgrade.snapshot
        kvctl snapshot restore before-upgrade.snapshot --key user/1 --overwrite
        """)
    {
        _source = new SnapshotSource(this) { NeedsTime = true };
        AddOptions(_merge, _tokens, _onlyToken, _key, _prefix, _overwrite, _plan.Plan, _plan.Diff, _plan.ShowSecrets, _plan.Yes, _keyBase64);
        Exclusive(_merge, _overwrite);
        Exclusive(_prefix, _tokens);
        Exclusive(_key, _tokens);
        Exclusive(_key, _prefix);
        foreach (var other in (Option[])[_merge, _tokens, _key, _prefix, _overwrite, _plan.Diff, _keyBase64])
            Exclusive(_onlyToken, other);
    }

    public override string Details =>
        "The cluster may have any size. It must be empty except for leased records, unless --merge or --overwrite is "
        + "given. An empty cluster also gets the tokens if it has the saved cluster's secret. "
        + "A directory with increments needs --at. --plan needs --key, --prefix or --only-token.";

    public override bool NeedsThroughput => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        _plan.RequirePlanForDiff(parse);
        var isOneKey = parse.GetValue(_key) is not null;
        var prefix = parse.GetValue(_onlyToken) is null ? PrefixOf(parse, isOneKey ? _key : _prefix) : null;
        var (merges, tokens) = (parse.GetValue(_merge), parse.GetValue(_tokens));
        if (tokens && !merges) throw new UsageException("--tokens needs --merge: without it, the tokens are restored anyway");
        using var snapshot = await _source.OpenAsync(parse, context, needsOneCluster: prefix is null, await ClockForAsync(parse, context));
        await using var client =
            await context.ConnectToAllAsync(context.ClientOptions with { Name = Hello.RestoreName });
        if (_source.Automatic is var (directory, askedMs))
        {
            var cluster = await ClusterSurvey.AskAsync(client, context);
            var doubt = FormerSaver.DoubtOf(cluster, directory, snapshot.Head, snapshot.End.TimeMs, askedMs);
            Doubt.Collect(doubt, context);
            if (prefix is null) Doubt.Refuse(null, context);
        }

        if (parse.GetValue(_onlyToken) is { } name)
            return await new TokenRestore(client, snapshot, context, parse.GetValue(_plan.Plan)).RunAsync(name);
        if (prefix is null) return await RestoreAsync(new ClusterRestore(client, snapshot, context), merges, tokens || !merges, context);
        var restore = new PrefixRestore(client, snapshot, prefix, parse.GetValue(_overwrite), context) { IsOneKey = isOneKey };
        var shown = parse.GetValue(_plan.Plan) ? _plan.DetailOf(parse, context) : (PlanDetail?)null;
        return await RestoreAsync(restore, shown, context);
    }

    /// <summary>With a clock that is ahead, an age would choose a restore point that has the mistake.</summary>
    private async Task<BackupClock?> ClockForAsync(ParseResult parse, CtlContext context)
    {
        if (!_source.HasAge(parse)) return null;
        await using var client = await context.ConnectAsync();
        return await BackupClock.OfAsync(client, context);
    }

    private static async Task<int> RestoreAsync(ClusterRestore restore, bool merges, bool withTokens, CtlContext context)
    {
        var isFinished = false;
        try
        {
            if (!merges) await restore.RequireEmptyAsync();

            // With --merge, the cluster is in use, unless it also gets the tokens of a lost one.
            var replacesAll = !merges || restore.Resumes || (withTokens && restore.IsForeign);
            if (replacesAll) await restore.MarkAsync(isRunning: true);
            var result = await restore.RestoreRecordsAsync();
            if (replacesAll) await restore.RestorePoliciesAsync();
            result = result with { Tokens = await restore.RestoreTokensAsync(withTokens) };
            if (withTokens || !merges) await restore.RestoreRevocationsAsync();
            if (replacesAll) await restore.MarkAsync(isRunning: false);
            isFinished = true;
            context.Print(result.Json(), result.Text());
            return result.IsEqual && !restore.LacksPolicy ? ExitCode.Done : ExitCode.Partial;
        }
        catch (KvException e)
        {
            return context.Fail(CtlError.Of(e, isHalfDone: restore.HasWritten));
        }
        finally
        {
            if (restore.HasBegun && !isFinished)
                context.Say($"kvctl: the restore is not finished: repeat it with --merge{(withTokens && restore.HasTokens ? " --tokens" : "")} to resume");
        }
    }

    private static async Task<int> RestoreAsync(PrefixRestore restore, PlanDetail? shown, CtlContext context)
    {
        try
        {
            return await restore.RunAsync(shown);
        }
        catch (Exception stopped) when (stopped is KvException or OperationCanceledException && restore.HasWritten)
        {
            var code = stopped is KvException failure ? context.Fail(CtlError.Of(failure, isHalfDone: true)) : ExitCode.Interrupted;
            context.Say("kvctl: only a part of the prefix is restored: repeat the command to finish");
            restore.Undo?.SayAfterFailure();
            return code;
        }
    }

    /// <summary>Returns null for a restore of everything.</summary>
    private byte[]? PrefixOf(ParseResult parse, Option<string?> option)
    {
        if (parse.GetValue(option) is not { } word)
            return Array.Find([_overwrite, _plan.Plan, _keyBase64], parse.GetValue) is { } alone
                ? throw new UsageException($"{alone.Name} needs --prefix or --key")
                : null;
        if (!parse.GetValue(_merge) && !parse.GetValue(_overwrite))
            throw new UsageException($"{option.Name} needs --merge, which adds missing keys, or --overwrite, which also replaces and deletes records");
        var prefix = _keyBase64.Prefix(parse, word);
        if (prefix.Length > 0) return prefix;
        throw new UsageException($"{option.Name} is empty{(option == _key ? "" : ", which would cover all keys")}: give at least one byte");
    }
}
