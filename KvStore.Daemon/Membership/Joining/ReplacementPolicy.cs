using KvStore.Core.Ring;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Membership.Joining;

/// <summary>Decides what a node that applies with the cluster's secret may become. No operator has looked at that application.</summary>
internal static class ReplacementPolicy
{
    /// <summary>Returns the member whose place the applicant takes because its disk was wiped, or null if the applicant is a new node.</summary>
    /// <param name="answersAt">Whether the applicant answers at an address. A name alone proves nothing, because two hosts may have the same.</param>
    /// <exception cref="KvException">The applicant needs an invitation.</exception>
    public static async Task<ClusterMember?> PredecessorOfAsync(JoinApplication applicant, Topology topology, Func<string, Task<bool>> answersAt)
    {
        if (!topology.IsSecured) throw NeedsInvitation("the cluster is open, so its secret admits no node");
        var atAddress = topology.Members.FirstOrDefault(other => other.Address.Equals(applicant.Address, StringComparison.OrdinalIgnoreCase));
        var member = atAddress ?? topology.Members.FirstOrDefault(other => other.Name == applicant.Name);
        if (atAddress is null && member is { IsVacant: false } && !await answersAt(member.Address)) member = null;
        var departure = member is null ? Change.DepartureOf(topology, applicant.Name)
            : topology.Operations.LastOrDefault(operation => operation.IsOpen && operation.Node == member.Id.Value);
        return departure is { Kind: OperationKind.Leave or OperationKind.Replace }
            ? throw NeedsInvitation($"an operator has removed {departure.Name} from the cluster")
            : member;
    }

    private static KvException NeedsInvitation(string why) =>
        new(KvError.Unauthorized, $"{why}. To add this node, type 'sudo kvctl cluster invite' on a member, and 'sudo kvctl cluster join' here");
}
