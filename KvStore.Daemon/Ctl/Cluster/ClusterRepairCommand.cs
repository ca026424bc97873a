using System.CommandLine;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`cluster repair`: rebuilds the replicas of all members that are down on the others. No member is removed.</summary>
internal sealed class ClusterRepairCommand()
    : ChangeCommand("repair", "rebuild the replicas of all nodes that are down", "kvctl cluster repair --plan")
{
    protected override ChangeRequest RequestOf(ParseResult parse) => new ChangeRequest.Repair([]);
}
