using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Children;
using KvStore.Daemon.Ctl.Commands.Services;
using KvStore.Daemon.Ctl.Commands.Watching;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Health;
using Variables = System.Collections.Generic.List<(string Name, string Value)>;

namespace KvStore.Daemon.Ctl.Commands.Exec;

/// <summary>
/// Runs a command, and restarts it when its variables have changed. It stops the command only for valid new variables: an outage, a revoked token or a bad
/// record leaves the service running.
/// </summary>
/// <param name="stopTimeout">The time from SIGTERM to SIGKILL.</param>
internal sealed class Restarter(ChildCommand command, CommandEnvironment environment, TimeSpan stopTimeout, ServiceStatus status, CtlContext context)
{
    /// <summary>Stands for no limit until the command is told to stop.</summary>
    private static readonly TimeSpan s_century = TimeSpan.FromDays(36_500);

    private readonly string _name = $"'{RawArguments.Printable(command.Name)}'";

    /// <summary>Returns when the command ends by itself, or after a signal to kvctl.</summary>
    /// <returns>The exit status of kvctl.</returns>
    public async Task<int> RunAsync(Variables variables, TimeSpan? settle)
    {
        await using var follower = new RecordFollower(environment.Prefix, new WatchOptions(), settle, status, context);
        while (true)
        {
            using var restart = new CancellationTokenSource();
            using var ended = new CancellationTokenSource();
            var changing = AwaitChangeAsync(follower, variables, restart, ended.Token);
            var options = new ChildOptions
            {
                Variables = variables,
                Stop = restart.Token,
                Remaining = () => restart.IsCancellationRequested ? stopTimeout : s_century,
            };
            ChildExit exit;
            try
            {
                // The guard would look for the program in the PATH of the records.
                exit = await ChildProcess.RunAsync(command.WithPath(), options, context);
            }
            finally
            {
                await ended.CancelAsync();
            }

            if (await changing is not { } changed) return exit.OwnCode;
            if (exit.IsExpired) context.Say($"kvctl: {_name} was killed, because it did not end within {SpokenDuration.Of(stopTimeout)} of SIGTERM");
            context.Interrupted.ThrowIfCancellationRequested();

            // The records may have changed again while the command stopped.
            variables = Latest(follower, out _) ?? changed;
        }
    }

    /// <summary>Cancels <paramref name="restart"/> when the records give other valid variables.</summary>
    /// <returns>Those variables. Null if the command ends first, or the watch does.</returns>
    private async Task<Variables?> AwaitChangeAsync(RecordFollower follower, Variables current, CancellationTokenSource restart, CancellationToken ended)
    {
        var running = $"running {_name}; variables: {HumanText.Count(current.Count)}";
        follower.ShowProgress(running);
        try
        {
            while (await follower.AwaitChangeAsync(Timeout.InfiniteTimeSpan, ended))
            {
                var latest = Latest(follower, out var refusal);
                if (latest is not null && !latest.SequenceEqual(current))
                {
                    var names = latest.Except(current).Concat(current.Except(latest)).Select(variable => variable.Name).Distinct();
                    Say(follower, $"restarting {_name}; changed: {CommandLine.Shortened(string.Join(", ", names))}");
                    await restart.CancelAsync();
                    return latest;
                }

                if (latest is null) Say(follower, $"{_name} keeps its old variables: {refusal}");
                else follower.ShowProgress(running);
            }
        }
        catch (OperationCanceledException)
        {
            // The command has ended, or kvctl has forwarded a signal to it.
        }
        catch (KvException failure)
        {
            status.Say($"{_name} keeps running, but changes no longer restart it: {ServiceStatus.Text(failure)}");
        }

        return null;
    }

    /// <returns>Null if the records are refused.</returns>
    private Variables? Latest(RecordFollower follower, out string refusal)
    {
        refusal = "";
        try
        {
            return environment.Of(follower.Records.Values);
        }
        catch (KvException failure)
        {
            refusal = ServiceStatus.Text(failure);
            return null;
        }
    }

    private void Say(RecordFollower follower, string progress)
    {
        follower.ShowProgress(progress);
        context.Say($"kvctl: {progress}");
    }
}
