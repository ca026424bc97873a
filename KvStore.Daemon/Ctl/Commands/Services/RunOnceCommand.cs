using System.CommandLine;
using System.Globalization;
using System.Text;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Children;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Services;

/// <summary>`run-once KEY --every D -- CMD`: a lock that a success turns into a plain record, which expires D after the lock was acquired.</summary>
internal sealed class RunOnceCommand : CtlCommand
{
    private static readonly TimeSpan s_retryPause = TimeSpan.FromMilliseconds(200);

    private readonly Argument<string> _key = Parameters.Operand("KEY", "the key of the job: a lock while it runs, and then the record of its success");
    private readonly Option<TimeSpan?> _every =
        Parameters.Duration("--every", "required: a success of this run counts for this long after it got the lock; choose less than the timer's period");
    private readonly Option<TimeSpan> _ttl = LeaseOptions.Ttl("the lock outlives");
    private readonly Option<TimeSpan> _wait = LeaseOptions.Wait();
    private readonly Option<bool> _keyBase64 = Parameters.Flag("--key-base64", "KEY is base64-encoded");

    public RunOnceCommand() : base("run-once", "run a job on one of several hosts", "kvctl run-once jobs/backup --every 20h -- /usr/local/bin/backup")
    {
        Arguments.Add(_key);
        foreach (Option option in (Option[])[_every, _ttl, _wait, _keyBase64]) Options.Add(option);
    }

    public override string ChildUsage => ChildCommand.Usage;

    public override string Details =>
        "One host runs CMD as 'kvctl lock' does, and the others wait. After a success they exit with 0; after a failure the next one tries. "
        + "A job can run twice if its host dies before it records the success.";

    public override bool IsService => true;

    public override bool WritesArguments => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var key = ValueSource.Key(parse.GetRequiredValue(_key), parse.GetValue(_keyBase64));
        var every = parse.GetValue(_every) ?? throw new UsageException("--every is missing: say how long a success counts, such as 20h for a daily job");
        var command = context.Settings.Child ?? throw new UsageException("'run-once' needs -- CMD: the job to run");
        await using var run = new LockRun(context, key, parse.GetValue(_ttl), parse.GetValue(_wait));
        if (!await run.AcquireAsync(value: null, waitsForPlainRecord: false))
        {
            // A record that never expires is not one of this command. To skip the job for good would hide the mistake.
            if (run.Blocker is not { Lease: 0, ExpiresAtMs: { } dueMs } done) return run.FailAsBlocked();
            context.Say($"kvctl: skipping {ServiceStatus.Text(key)} until {Time((long)dueMs)}: {ServiceStatus.Text(done.Value)}");
            if ((long)dueMs - done.Revision.WallMs > every.TotalMilliseconds)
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

    private static async Task<int> RecordSuccessAsync(LockRun run, TimeSpan every, CtlContext context)
    {
        var (held, startMs) = (run.Held, run.Held.Revision.WallMs);
        var dueMs = (ulong)(startMs + every.TotalMilliseconds);
        if (dueMs <= run.Client.ClusterTimeMs)
        {
            context.Say("kvctl: the job took longer than --every, so it is due again");
            return ExitCode.Done;
        }

        var value = Encoding.UTF8.GetBytes($"succeeded on {Environment.MachineName}, started {Time(startMs)}");
        WriteOperation[] operations = [held.Check, new(WriteKind.Put, held.Key, value) { ExpiresAtMs = dueMs }, WriteOperation.Revoke(held.Key, held.Lease)];
        while (true)
        {
            try
            {
                await run.Client.BatchAsync(operations);
                return ExitCode.Done;
            }
            catch (KvException failure)
            {
                if (failure.Code.IsVerdict() && await IsStoredAsync(run, value)) return ExitCode.Done;
                if (!failure.Code.IsRetryable() || held.Lost.IsCancellationRequested || context.Interrupted.IsCancellationRequested)
                {
                    var reason = failure.Code.IsVerdict() ? "the lock was lost" : failure.Message;
                    context.Say($"kvctl: the job succeeded, but may run again, because its success was not recorded: {reason}");
                    return ExitCode.LockLost;
                }
            }

            await Task.Delay(s_retryPause);
        }
    }

    /// <summary>Whether an earlier attempt, whose answer was lost, has taken effect.</summary>
    private static async Task<bool> IsStoredAsync(LockRun run, byte[] value)
    {
        try
        {
            return (await run.Client.GetAsync(run.Held.Key, ReadOptions.Quorum)).Value.Span.SequenceEqual(value);
        }
        catch (KvException)
        {
            return false;
        }
    }

    private static string Time(long ms) => DateTimeOffset.FromUnixTimeMilliseconds(ms).ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture);
}
