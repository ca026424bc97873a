using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Services.Turns;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Services.Watching;

/// <summary>Gives a command that follows records its reporter and its client, and reports how it ends.</summary>
internal sealed record ReportedRun(ServiceReporter Reporter, SharedClient Client)
{
    /// <param name="run">Returns the exit status. It reports a failed exit itself. This method reports exceptions.</param>
    public static async Task<int> RunAsync(
        IReadOnlyList<ServiceSource> sources, CtlContext context, Func<ReportedRun, Task<int>> run)
    {
        var inner = Innermost(context.Settings.Child!.Words);
        await using var client = new SharedClient(context);
        var reporter = new ServiceReporter(client.ConnectAsync, ProgramOf(inner[0]), sources) { OwnsClient = false };
        context.Warn(reporter.Problem);
        try
        {
            var code = await run(new ReportedRun(reporter, client));
            await reporter.EndAsync(ServiceState.Stopped);
            return code;
        }
        catch (Exception failure) when (failure is not UsageException)
        {
            if (context.Interrupted.IsCancellationRequested) await reporter.EndAsync(ServiceState.Stopped);
            else await reporter.EndAsync(ServiceState.Exited, ReasonOf(failure));
            throw;
        }
    }

    /// <summary>Returns null if the nodes do not answer, or it is cancelled.</summary>
    public async Task<OtherInstances?> AskOthersAsync(CancellationToken cancellation)
    {
        try
        {
            var client = await Client.ConnectAsync(cancellation);
            var reply = await client.ServicesAsync(Reporter.Sources[0].Prefix, cancellation);
            return new OtherInstances(Reporter.Process, Reporter.Sources, reply);
        }
        catch (Exception failure) when (failure is KvException or OperationCanceledException)
        {
            return null;
        }
    }

    /// <summary>Skips each `kvctl ... --`, as of a lock or a registration.</summary>
    private static IReadOnlyList<string> Innermost(IReadOnlyList<string> words) =>
        ProgramOf(words[0]) == "kvctl" && words.SkipWhile(word => word != "--").ToList() is [_, _, ..] rest
            ? Innermost(rest[1..])
            : words;

    /// <summary>The arguments may be secrets, also where a user has quoted them together with the program.</summary>
    private static string ProgramOf(string word) =>
        RawArguments.Printable(Path.GetFileName(File.Exists(word) ? word : word.Split(' ', '=')[0]));

    /// <summary>An error of the program `age` may contain a secret, so messages stay on the host.</summary>
    private static string ReasonOf(Exception failure) => failure switch
    {
        CannotRunException => "cannot start the program",
        KvException { Code: KvError.InvalidRequest } => "a key is refused",
        KvException { Code: KvError.NotFound } => "its prefixes have no keys",
        KvException { Code: var code } => $"kvctl has failed with {code.Advice()}",
        _ => "kvctl has failed",
    };
}
