using System.CommandLine;
using KvStore.Daemon.Ctl.Cluster.Documents;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>A command that prints an invitation. The change begins when a node joins with it.</summary>
internal abstract class InvitationCommand : CtlCommand
{
    private readonly Option<bool> _plan = ChangeCommand.PlanOption();
    private readonly Option<string?> _zone = Symbols.Text("--zone", "ZONE", "with --plan: the node.zone that the new node will have");

    protected InvitationCommand(string name, string description, string example) : base(name, description, example) =>
        AddOptions(_plan, _zone);

    /// <summary>A dry run may go to any node.</summary>
    public sealed override bool IsForOwnNode(ParseResult parse) => !parse.GetValue(_plan);

    public sealed override Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var replaced = ReplacedBy(parse);
        var zone = parse.GetValue(_zone);
        if (!parse.GetValue(_plan))
        {
            if (zone is not null) throw new UsageException("--zone needs --plan. To put a new node into a zone, set node.zone on it before it joins");
            var request = new InviteRequest { Replaced = replaced };
            return MembershipCall.RunAsync(
                context, client => client.Admin.InviteAsync(request, cancellation: context.Interrupted),
                text: reply => TextOf(reply, replaced));
        }

        // The joining node is not known yet. The plan only needs a name and an address that are unused.
        var joiner = new NewMember("the new node", "new:1", Incarnation: 0) { Zone = zone is null ? "" : ClusterRebalanceCommand.Zone(_zone.Name, zone) };
        return ChangeCommand.PlanAsync(context, replaced.Length == 0 ? new ChangeRequest.Join(joiner) : new ChangeRequest.Replace(replaced, joiner));
    }

    /// <summary>A reply without an invitation means that the member was already replaced.</summary>
    private static string TextOf(InitReply reply, string replaced)
    {
        if (reply is { Invitation: "", Operation: { } done })
        {
            return ClusterChangeDocument.Text(new ChangeReply { Version = 0, Operation = done }, isPlan: false)
                + "To add another node, run 'sudo kvctl cluster invite'.\n";
        }

        var clients = $"If the new node has another address, clients must learn it. {ClusterChangeDocument.UpdateAddresses}";
        return (replaced.Length == 0 ? "" : $"{HumanText.Wrap(clients)}\n") + InitDocument.Text(reply);
    }

    /// <summary>Returns the member that the new node replaces, or an empty string.</summary>
    protected abstract string ReplacedBy(ParseResult parse);
}
