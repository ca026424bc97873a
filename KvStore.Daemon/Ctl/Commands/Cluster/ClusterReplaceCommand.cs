using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;

namespace KvStore.Daemon.Ctl.Commands.Cluster;

/// <summary>`cluster replace`: prints an invitation for the node that takes the places of another one.</summary>
internal sealed class ClusterReplaceCommand : InvitationCommand
{
    private readonly Argument<string> _node = Parameters.Operand("NODE", "the member that is to go, by its name");

    public ClusterReplaceCommand() : base("replace", "print the line with which a new node replaces a member", "sudo kvctl cluster replace host3") => Arguments.Add(_node);

    protected override string ReplacedBy(ParseResult parse) => parse.GetRequiredValue(_node);
}
