using System.CommandLine;
using System.Globalization;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Diagnose;

/// <summary>
/// `gc forget`: stops keeping tombstones for a removed node that will never return. It takes an ID, because the host may have rejoined under the same name.
/// </summary>
internal sealed class GcForgetCommand : AdminCommand
{
    private readonly Argument<string> _number = Symbols.Operand("NUMBER", "ID of the removed node, from 'kvctl gc why'");

    public GcForgetCommand() : base("forget", "stop keeping tombstones for a removed node", "kvctl gc forget 4") => Arguments.Add(_number);

    public override string Details =>
        "A removed node may return with fast writes that it never replicated. "
        + "The cluster keeps tombstones (deletion markers), so that those writes cannot bring deleted keys back. "
        + "Use this if the node and its data are permanently gone.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var word = parse.GetRequiredValue(_number);
        await using var client = await context.ConnectAsync();
        var topology = await client.Admin.TopologyAsync(cancellation: context.Interrupted);
        var former = topology.Former.FirstOrDefault(former => TextOf(former.Node) == word) ?? throw Unknown(word, topology);
        var reply = await client.Admin.ChangeAsync(new ChangeRequest.Forget(former.Node), cancellation: context.Interrupted);
        context.Print(ClusterChangeDocument.Json(reply, isPlan: false), $"Tombstones are no longer kept for {former.Name} (node {former.Node}).\n");
        return ExitCode.Done;
    }

    private static KvException Unknown(string word, TopologyReply topology)
    {
        var member = topology.Members.FirstOrDefault(member => TextOf(member.Node) == word) ?? topology.Members.FirstOrDefault(member => member.Name == word);
        return new KvException(
            KvError.InvalidRequest, member is null ? $"no removed node has the ID {word}" : $"{member.Name} (node {member.Node}) is a member",
            Outcome.NotApplied)
        {
            Advice = topology.Former.Count == 0
                ? "no tombstones are kept for a removed node. 'sudo kvctl gc why' shows what blocks garbage collection"
                : $"give the ID of a removed node: {string.Join(", ", topology.Former.Select(Describe))}",
        };
    }

    private static string Describe(FormerMember former) =>
        $"{former.Node} ({former.Name}, unreachable since {DocumentWriter.MomentText((long)former.SinceMs)})";

    private static string TextOf(ushort number) => number.ToString(CultureInfo.InvariantCulture);
}
