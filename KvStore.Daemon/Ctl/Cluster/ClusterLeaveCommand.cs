using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`cluster leave`: moves a member's replicas to other nodes and removes the member.</summary>
internal sealed class ClusterLeaveCommand : ChangeCommand
{
    private readonly Argument<string> _node = Symbols.Operand("NODE", "name of the node to remove");

    public ClusterLeaveCommand() : base("leave", "move a node's replicas away and remove the node", "kvctl cluster leave n4") => Arguments.Add(_node);

    protected override ChangeRequest RequestOf(ParseResult parse) => new ChangeRequest.Leave(parse.GetRequiredValue(_node));
}
