using System.CommandLine;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Ops;

/// <summary>`op pause` and `op resume`: no replica begins on another node, until it may again.</summary>
internal sealed class OpPauseCommand(bool isPause) : OrderCommand(
    isPause ? "pause" : "resume",
    isPause ? "let no more data move, while you work on the cluster" : "let data move again",
    isPause ? "kvctl op pause" : "kvctl op resume")
{
    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var reply = await client.ChangeAsync(isPause ? new ChangeRequest.Pause() : new ChangeRequest.Resume(), cancellation: context.Interrupted);
        context.Print(ChangeDocument.Json(reply, isPlan: false), isPause ? "Paused. Copies that have begun are finished. To go on: 'sudo kvctl op resume'.\n" : "Data moves again.\n");
        return ExitCode.Done;
    }
}
