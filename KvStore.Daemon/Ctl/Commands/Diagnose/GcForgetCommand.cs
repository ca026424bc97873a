using System.CommandLine;
using System.Globalization;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Diagnose;

/// <summary>
/// `gc forget`: deleted records no longer wait for a node that has left, and never returns. It takes no name, because the host may have begun anew under the
/// same one.
/// </summary>
internal sealed class GcForgetCommand : OrderCommand
{
    private readonly Argument<string> _number = Parameters.Operand("NUMBER", "the number that 'kvctl gc why' shows");

    public GcForgetCommand() : base("forget", "stop waiting for a removed node that never returns", "kvctl gc forget 4") => Arguments.Add(_number);

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var word = parse.GetRequiredValue(_number);
        await using var client = await context.ConnectAsync();
        var topology = await client.TopologyAsync(cancellation: context.Interrupted);
        var former = topology.Former.FirstOrDefault(former => TextOf(former.Node) == word) ?? throw Unknown(word, topology);
        var reply = await client.ChangeAsync(new ChangeRequest.Forget(former.Node), cancellation: context.Interrupted);
        context.Print(ChangeDocument.Json(reply, isPlan: false), $"Deleted records do not wait for {former.Name} (node {former.Node}) any more.\n");
        return ExitCode.Done;
    }

    private static KvException Unknown(string word, TopologyReply topology)
    {
        var member = topology.Members.FirstOrDefault(member => TextOf(member.Node) == word) ?? topology.Members.FirstOrDefault(member => member.Name == word);
        return new KvException(KvError.InvalidRequest, member is null ? $"no removed node has the number {word}" : $"{member.Name} (node {member.Node}) is a member", Outcome.NotApplied)
        {
            Advice = topology.Former.Count == 0
                ? "nothing waits for a removed node. 'sudo kvctl gc why' shows what deleted records wait for"
                : $"type the number of a removed node: {string.Join(", ", topology.Former.Select(former => $"{former.Node} ({former.Name}, away since {DocumentWriter.MomentText((long)former.SinceMs)})"))}",
        };
    }

    private static string TextOf(ushort number) => number.ToString(CultureInfo.InvariantCulture);
}
