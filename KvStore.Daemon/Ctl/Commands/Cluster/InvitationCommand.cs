using System.CommandLine;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Cluster;

/// <summary>A command that prints an invitation. The change begins when a node joins with it.</summary>
internal abstract class InvitationCommand : CtlCommand
{
    private readonly Option<bool> _plan = ChangeCommand.PlanOption();

    protected InvitationCommand(string name, string description, string example) : base(name, description, example) => Options.Add(_plan);

    /// <summary>A dry run may go to any node.</summary>
    public sealed override bool IsForOwnNode(ParseResult parse) => !parse.GetValue(_plan);

    public sealed override Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var replaced = ReplacedBy(parse);
        if (!parse.GetValue(_plan))
        {
            return MembershipCall.RunAsync(
                context, client => client.Admin.InviteAsync(new InviteRequest { Replaced = replaced }, cancellation: context.Interrupted), text: TextOf);
        }

        // The joining node is not known yet. The plan only needs a name and an address that are unused.
        var joiner = new NewMember("the new node", "new:1", Incarnation: 0);
        return ChangeCommand.PlanAsync(context, replaced.Length == 0 ? new ChangeRequest.Join(joiner) : new ChangeRequest.Replace(replaced, joiner));
    }

    /// <summary>A reply without an invitation means that the member was already replaced.</summary>
    private static string TextOf(InitReply reply) =>
        reply is { Invitation: "", Operation: { } done }
            ? $"{ChangeDocument.Text(new ChangeReply { Version = 0, Operation = done }, isPlan: false)}To add another node, run 'sudo kvctl cluster invite'.\n"
            : InitDocument.Text(reply);

    /// <summary>Returns the member that the new node replaces, or an empty string.</summary>
    protected abstract string ReplacedBy(ParseResult parse);
}
