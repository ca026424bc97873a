using System.CommandLine;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Cluster;

/// <summary>A verb that prints an invitation. The change begins when a node joins with it.</summary>
internal abstract class InvitationCommand : CtlCommand
{
    private readonly Option<bool> _plan = ChangeCommand.PlanOption();

    protected InvitationCommand(string name, string description, string example) : base(name, description, example) => Options.Add(_plan);

    /// <summary>Any node can say what would be copied.</summary>
    public sealed override bool IsForOwnNode(ParseResult parse) => !parse.GetValue(_plan);

    public sealed override Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var replaced = ReplacedBy(parse);
        if (!parse.GetValue(_plan)) return MembershipCall.RunAsync(context, client => client.InviteAsync(new InviteRequest { Replaced = replaced }, cancellation: context.Interrupted), text: TextOf);

        // Nobody knows yet which node will come. Its name and address must only be new.
        var newcomer = new NewMember("the new node", "new:1", Incarnation: 0);
        return ChangeCommand.PlanAsync(context, replaced.Length == 0 ? new ChangeRequest.Join(newcomer) : new ChangeRequest.Replace(replaced, newcomer));
    }

    /// <summary>Without an invitation, another node has taken the place already.</summary>
    private static string TextOf(InitReply reply) =>
        reply is { Invitation: "", Operation: { } done } ? $"{ChangeDocument.Text(new ChangeReply { Version = 0, Operation = done }, isPlan: false)}For another node: 'sudo kvctl cluster invite'.\n" : InitDocument.Text(reply);

    /// <summary>The member that goes when the new node has come. Empty = none does.</summary>
    protected abstract string ReplacedBy(ParseResult parse);
}
