using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Services.Watching;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;
using Variables = System.Collections.Generic.List<(string Name, string Value)>;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>
/// Runs a command, and restarts it when its variables have changed. An outage, a refused record or an emptied prefix
/// leaves the command running. The end of a watch stops it, because it would miss all later changes.
/// </summary>
/// <param name="records">For each prefix, the last records that were accepted.</param>
/// <param name="variables">The variables of those records.</param>
internal sealed class Restarter(
    ChildCommand command, CommandEnvironment environment, ScanRecord[][] records, Variables variables,
    FollowerGroup watches, CtlContext context)
{
    private readonly string _name = $"'{RawArguments.Printable(command.Name)}'";

    /// <summary>Returns when the command ends by itself, or after a signal to kvctl.</summary>
    /// <param name="stopTimeout">The time from SIGTERM to SIGKILL.</param>
    /// <returns>The exit status of kvctl.</returns>
    /// <exception cref="KvException">A watch has ended, and so has the command.</exception>
    public async Task<int> RunAsync(TimeSpan stopTimeout)
    {
        while (true)
        {
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(watches.Failed);
            using var ended = new CancellationTokenSource();
            var options = new ChildOptions { Variables = variables, Stop = stop.Token, StopTimeout = stopTimeout };
            var changing = AwaitChangeAsync(variables, stop, ended.Token);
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

            var isChanged = await changing;
            if (exit.IsExpired)
                Say($"{_name} was killed, because it did not end within {SpokenDuration.Of(stopTimeout)} of SIGTERM");
            watches.ThrowIfFailed();
            if (!isChanged) return exit.OwnCode;
            context.Interrupted.ThrowIfCancellationRequested();

            // The records may have changed again while the command stopped.
            await UpdateAsync(context.Interrupted);
            context.Interrupted.ThrowIfCancellationRequested();
        }
    }

    /// <summary>Cancels <paramref name="stop"/> when the records give other valid variables.</summary>
    /// <returns>False if the command ends first, or a watch does.</returns>
    private async Task<bool> AwaitChangeAsync(Variables current, CancellationTokenSource stop, CancellationToken ended)
    {
        var running = $"running {_name}; variables: {HumanText.Count(current.Count)}";
        watches.ShowProgress(running);
        while (await watches.AwaitChangeAsync(ended))
        {
            var problem = await UpdateAsync(ended);
            if (ended.IsCancellationRequested) break;
            if (problem is not null) Say(problem);
            else watches.ShowProgress(running);
            if (variables.SequenceEqual(current)) continue;
            var names = variables.Except(current).Concat(current.Except(variables)).Select(variable => variable.Name);
            Say($"restarting {_name}; changed: {EscapedText.Shortened(string.Join(", ", names.Distinct()))}");
            await stop.CancelAsync();
            return true;
        }

        if (watches.Failed.IsCancellationRequested) Say($"stopping {_name}, because the watch of its keys has ended");
        return false;
    }

    /// <summary>Accepts the latest records, unless they are refused or their decryption is cancelled.</summary>
    /// <returns>Why some or all variables are the old ones, or null.</returns>
    private async Task<string?> UpdateAsync(CancellationToken cancellation)
    {
        string? problem = null;
        var latest = environment.Prefixes
            .Zip(watches.Followers, (prefix, follower) => environment.Select(prefix, follower.Records.Values))
            .ToArray();
        for (var place = 0; place < latest.Length; place++)
        {
            // To replace a configuration, users delete it and then import the new one.
            if (latest[place] is not [] || records[place] is []) continue;
            latest[place] = records[place];
            problem = $"{_name} keeps its old variables from '{ServiceStatus.Text(environment.Prefixes[place])}', "
                + "where no key is left, until keys return";
        }

        try
        {
            variables = await environment.OfAsync(latest, cancellation);
            records = latest;
            return problem;
        }
        catch (KvException refusal)
        {
            return $"{_name} keeps its old variables: {ServiceStatus.Text(refusal)}";
        }
        catch (OperationCanceledException)
        {
            return null;
        }
    }

    private void Say(string progress)
    {
        watches.ShowProgress(progress);
        context.Say($"kvctl: {progress}");
    }
}
