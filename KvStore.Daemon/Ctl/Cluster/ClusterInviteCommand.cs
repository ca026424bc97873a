using System.CommandLine;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`cluster invite`: prints an invitation for one more node.</summary>
internal sealed class ClusterInviteCommand() : InvitationCommand("invite", "print an invitation (join token) for a new node", "sudo kvctl cluster invite")
{
    protected override string ReplacedBy(ParseResult parse) => "";
}
