using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`cluster replace`: prints an invitation for the node that takes over a member's replicas.</summary>
internal sealed class ClusterReplaceCommand : InvitationCommand
{
    private readonly Argument<string> _node = Symbols.Name("NODE", "name of the member to replace");

    public ClusterReplaceCommand() : base("replace", "print an invitation for a replacement node", "sudo kvctl cluster replace host3") => Arguments.Add(_node);

    protected override string ReplacedBy(ParseResult parse) => parse.GetRequiredValue(_node);
}
