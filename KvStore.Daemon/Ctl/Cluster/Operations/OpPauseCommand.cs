using System.CommandLine;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster.Operations;

/// <summary>`op pause` and `op resume`: stops and resumes the start of new replica moves.</summary>
internal sealed class OpPauseCommand(bool isPause) : AdminCommand(
    isPause ? "pause" : "resume",
    isPause ? "pause replica moves, for example for maintenance" : "resume replica moves",
    isPause ? "kvctl op pause" : "kvctl op resume")
{
    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var reply = await client.Admin.ChangeAsync(isPause ? new ChangeRequest.Pause() : new ChangeRequest.Resume(), cancellation: context.Interrupted);
        context.Print(
            ClusterChangeDocument.Json(reply, isPlan: false),
            isPause ? "Paused. Replica moves in flight will finish. To resume, run 'sudo kvctl op resume'.\n" : "Replica moves are resumed.\n");
        return ExitCode.Done;
    }
}
