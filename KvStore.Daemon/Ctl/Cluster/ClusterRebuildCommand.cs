using System.CommandLine;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`cluster rebuild`: other nodes take the replicas of all members that are down. No member is removed.</summary>
internal sealed class ClusterRebuildCommand : ChangeCommand
{
    public ClusterRebuildCommand()
        : base("rebuild", "rebuild the replicas of all nodes that are down", "kvctl cluster rebuild --plan")
    {
    }

    protected override ChangeRequest RequestOf(ParseResult parse) => new ChangeRequest.Rebuild([]);
}
