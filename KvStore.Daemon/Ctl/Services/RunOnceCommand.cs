using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Services;

/// <summary>`run-once KEY --every D -- CMD`: a lock that a success turns into a <see cref="JobSuccess"/>.</summary>
internal sealed class RunOnceCommand : CtlCommand
{
    private static readonly TimeSpan s_retryPause = TimeSpan.FromMilliseconds(200);

    private readonly Argument<string> _key = Symbols.Operand("KEY", "the key of the job: a lock while it runs, and then the record of its success");
    private readonly Option<TimeSpan?> _every =
        Symbols.Duration("--every",
            "required: skip the job for this long after a successful run got the lock; choose less than the job's "
            + "interval");
    private readonly Option<TimeSpan> _ttl = LeaseOptions.Ttl("the lock outlives");
    private readonly Option<TimeSpan> _wait = LeaseOptions.Wait();
    private readonly KeyEncoding _keyBase64 = new("KEY is");

    public RunOnceCommand() : base("run-once", "run a job on one of several hosts", "kvctl run-once jobs/backup --every 20h -- /usr/local/bin/backup")
    {
        Arguments.Add(_key);
        AddOptions(_every, _ttl, _wait, _keyBase64);
    }

    public override string ChildUsage => ChildCommand.Usage;

    public override string Details =>
        "One host runs CMD as 'kvctl lock' does, and the others wait. After a success they exit with 0; after a failure the next one tries. "
        + "A job can run twice if its host dies or loses the lock before it records the success.";

    public override bool IsService => true;

    public override bool WritesArguments => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var key = _keyBase64.Key(parse, _key);
        var every = parse.GetValue(_every) ?? throw new UsageException("--every is missing: say how long a success counts, such as 20h for a daily job");
        var command = context.Settings.Child ?? throw new UsageException("'run-once' needs -- CMD: the job to run");
        await using var run = new LockRun(context, key, parse.GetValue(_ttl), parse.GetValue(_wait));
        while (!await run.AcquireAsync(value: null, waitsForPlainRecord: false))
        {
            if (run.Blocker is not { } done || JobSuccess.DueMsOf(done) is not { } dueMs) return run.FailAsBlocked();
            var isDue = dueMs <= Math.Max((long)run.Client.ClusterTimeMs, done.Revision.WallMs);
            if (isDue && !run.HasWaitedFor(done))
            {
                await TryDeleteAsync(run, done, context);
                continue;
            }

            var until = isDue ? "this time" : $"until {JobSuccess.Time(dueMs)}";
            context.Say($"kvctl: skipping {ServiceStatus.Text(key)} {until}: {ServiceStatus.Text(done.Value)}");
            if (dueMs - done.Revision.WallMs > every.TotalMilliseconds)
                context.Say($"kvctl: that run had a longer --every. To run the job sooner: kvctl delete {ServiceStatus.Text(key)}");
            return ExitCode.Done;
        }

        if (await run.RunAsync(command) is not { } exit) return ExitCode.LockLost;
        if (exit is { IsSuccess: true, LeftProcesses: true })
        {
            context.Say("kvctl: the job does not count as a success, because a part of it may not have finished");
            return ExitCode.Unclassified;
        }

        // A job that is told to stop may exit with 0 although it has not finished.
        return exit.IsSuccess && !context.Interrupted.IsCancellationRequested ? await RecordSuccessAsync(run, every, context) : exit.OwnCode;
    }

    private static bool MayPass(KvException failure) => failure.Code.IsRetryable() || failure.Code == KvError.IdExpired;

    /// <summary>Frees the key of a success that has only stayed for the hosts that waited.</summary>
    private static async Task TryDeleteAsync(LockRun run, ScanRecord done, CtlContext context)
    {
        try
        {
            var unchanged = new WriteOptions(Condition: WriteCondition.IfRevision(done.Revision));
            await run.Client.DeleteAsync(done.Key, unchanged, context.Interrupted);
        }
        catch (KvException failure) when (failure.Code == KvError.ConditionFailed || MayPass(failure))
        {
            if (MayPass(failure)) await Task.Delay(s_retryPause, context.Interrupted);
        }
    }

    /// <summary>Retries until the log decides, because a lease that was not renewed survives an outage.</summary>
    private static async Task<int> RecordSuccessAsync(LockRun run, TimeSpan every, CtlContext context)
    {
        var success = new JobSuccess(run.Held.Revision.WallMs, every);
        if (success.DueMs <= (long)run.Client.ClusterTimeMs)
            context.Say("kvctl: the job took longer than --every, so only the hosts that have waited for it skip it");
        while (true)
        {
            try
            {
                return await TryStoreAsync(run.Client, run.Held, success) ? ExitCode.Done : Fail("the lock was lost");
            }
            catch (KvException failure)
            {
                if (!MayPass(failure) || context.Interrupted.IsCancellationRequested) return Fail(failure.Message);
                run.Say("the job succeeded; waiting for the cluster to record that");
            }

            await Task.Delay(s_retryPause);
        }

        int Fail(string reason)
        {
            context.Say($"kvctl: the job succeeded, but may run again, because its success was not recorded: {reason}");
            return ExitCode.LockLost;
        }
    }

    /// <returns>False if the lock is no longer held.</returns>
    private static async Task<bool> TryStoreAsync(KvClient client, KvLock held, JobSuccess success)
    {
        try
        {
            var put = success.Put(held.Key, (long)client.ClusterTimeMs);
            WriteOperation[] operations = [held.Check, put, WriteOperation.Revoke(held.Key, held.Lease)];
            await client.BatchAsync(operations);
            return true;
        }
        catch (KvException failure) when (failure.Code.IsVerdict())
        {
            // An earlier attempt, whose answer was lost, may have taken effect.
            return success.Wrote((await client.GetAsync(held.Key, ReadOptions.Quorum)).Value);
        }
    }
}
