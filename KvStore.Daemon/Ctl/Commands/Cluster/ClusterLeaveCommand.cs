using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Cluster;

/// <summary>`cluster leave`: a member gives its data to the others and goes.</summary>
internal sealed class ClusterLeaveCommand : ChangeCommand
{
    private readonly Argument<string> _node = Parameters.Operand("NODE", "its name");

    public ClusterLeaveCommand() : base("leave", "move the data off a node, and take it out", "kvctl cluster leave n4") => Arguments.Add(_node);

    protected override ChangeRequest RequestOf(ParseResult parse) => new ChangeRequest.Leave(parse.GetRequiredValue(_node));
}
