using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Ring;

/// <summary>What a request leads to.</summary>
/// <param name="Topology">The next topology. It is the given one if nothing has to change.</param>
/// <param name="Operation">The operation that the request began or ended, or that an equal request began before.</param>
/// <param name="Replicas">How many replicas must be copied to other nodes.</param>
internal readonly record struct ChangeResult(Topology Topology, ClusterOperation? Operation, int Replicas = 0)
{
    /// <summary>What a move takes besides the copy: for the learners to open, and for the voters to change.</summary>
    private const uint ReconfigurationSeconds = 2;

    /// <summary>What the operator should know besides the <see cref="ChangeWarnings"/> of every change, as a whole sentence.</summary>
    internal string? Warning { get; init; }

    /// <summary>The answer to the request.</summary>
    /// <param name="before">The topology before the change.</param>
    /// <param name="view">The view of the cluster at that time.</param>
    /// <param name="moveRate">How many bytes a second a node may copy.</param>
    public ChangeReply Reply(Topology before, ClusterView view, long moveRate)
    {
        var begun = Operation;
        var open = Topology.Operations.Where(operation => operation.IsOpen).Select(operation => operation.Id).ToHashSet();
        List<long> received = Replicas == 0 ? [] : [.. SpaceCheck.BytesReceived(before, Topology.Wanted, view).Select(node => node.Value)];
        var isPlaced = begun is not null && Topology != before;
        return new ChangeReply
        {
            Version = Topology.Version,
            Operation = begun,
            Ended = [.. before.Operations.Where(operation => operation.IsOpen && operation.Id != begun?.Id && !open.Contains(operation.Id))],
            Replicas = (uint)Replicas,
            AllReplicas = (uint)(Topology.PartitionCount * Topology.ReplicasPerPartition),
            Bytes = (ulong)received.Sum(),
            Seconds = received.Count == 0 ? 0 : ReconfigurationSeconds + (uint)Math.Ceiling((double)received.Max() / moveRate),
            Warnings = [.. Warning is null ? [] : (string[])[Warning], .. isPlaced ? ChangeWarnings.Of(before, Topology, view) : []],
            GivenUp = begun is { Kind: OperationKind.Leave or OperationKind.Retire or OperationKind.Replace, IsOpen: true }
                && !view.IsUp(new NodeId(begun.Node))
                ? $"{begun.Name} cannot be reached. Fast writes that only it has are missing until it starts"
                : "",
        };
    }
}
