using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>Reads one or several keys. Answered by a <see cref="GetReply"/>.</summary>
internal readonly ref struct GetKeys(GetRequestView view) : IRequest<GetKeys>
{
    private readonly GetRequestView _view = view;

    public static FrameType Type => FrameType.Get;

    public static RequestKind? Kind => RequestKind.Get;

    public static GetKeys Of(ReadOnlySpan<byte> body) => new(GetRequestView.Decode(body));

    /// <summary>Makes a request from keys that are not encoded yet. Encodes them into the buffer.</summary>
    public static GetKeys Of(ByteBuffer buffer, ReadConsistency consistency, ReadOnlySpan<GetKey> keys)
    {
        buffer.Clear();
        GetRequest.Encode(buffer, consistency, keys);
        return Of(buffer.Written);
    }

    void IRequest<GetKeys>.Run(Coordinator coordinator, in RequestContext context)
    {
        if (_view.Check() is { } fault) coordinator.Refuse<GetKeys>(context, fault);
        else if (_view.Count == 1) GetOne(coordinator, context);
        else if (IsOneGroup(coordinator)) GetGroup(coordinator, context);
        else if (context.By == Identity.Node || CanAnswerAll(coordinator)) GetShare.Start(coordinator, context, _view);
        else if (PlanRound(coordinator, context) is { } round) GetShare.Start(coordinator, context, _view, round);
        else GatheredGet.Start(coordinator, context, _view);
    }

    /// <summary>
    /// Answers at once if the answer is in memory here, and small. Otherwise another thread or another node answers, because this thread also serves other
    /// connections and shards.
    /// </summary>
    private void GetOne(Coordinator coordinator, in RequestContext context)
    {
        var key = _view.First;
        var partition = coordinator.ThisNode.Topology.PartitionOf(key.Key);
        if (!coordinator.Reads.CanAnswer(_view.Consistency, partition, key.AtLeast))
        {
            coordinator.Route(new RoutedGet(coordinator, context, partition, _view));
            return;
        }

        var started = coordinator.ThisNode.NowNs;
        using var rental = SpareBuffers.Rent(out var buffer);
        try
        {
            if (coordinator.Reads.TryGetFromMemory(buffer, partition, key.Key, _view.Consistency, key.AtLeast, _view.SizesOnly, out var largeBytes))
            {
                context.Reply(FrameType.GetReply, buffer.Written);
                coordinator.ObserveRead(context, RequestKind.Get, started);
                return;
            }

            if (largeBytes > 0) context.Sink.Announce(largeBytes);
            new RoutedGet(coordinator, context, partition, _view) { IsCold = largeBytes == 0 }
                .AnswerFromDisk(partition, _view.Consistency);
        }
        catch (ReplicaGoneException)
        {
            // The replica has moved to another node.
            coordinator.Route(new RoutedGet(coordinator, context, partition, _view));
        }
    }

    /// <summary>Answers keys that are one <see cref="KeyGroup"/>, and looks for their replica as for a single key.</summary>
    private void GetGroup(Coordinator coordinator, in RequestContext context)
    {
        var (partition, atLeast) = KeyGroup.Of(coordinator, _view.First);
        var get = new RoutedGet(coordinator, context, partition, _view);
        if (coordinator.Reads.CanAnswer(_view.Consistency, partition, atLeast)) get.AnswerFromDisk(partition, _view.Consistency);
        else coordinator.Route(get);
    }

    /// <summary>A key that waits for a revision is left to its leader.</summary>
    private NodeRound? PlanRound(Coordinator coordinator, in RequestContext context)
    {
        var partitions = new HashSet<PartitionId>();
        foreach (var key in _view)
        {
            if (!key.AtLeast.IsNone) return null;
            partitions.Add(coordinator.ThisNode.Topology.PartitionOf(key.Key));
        }

        return NodeRound.Plan(coordinator, context, _view.Consistency, partitions);
    }

    private bool IsOneGroup(Coordinator coordinator)
    {
        var first = KeyGroup.Of(coordinator, _view.First);
        foreach (var key in _view)
            if (KeyGroup.Of(coordinator, key) != first) return false;
        return true;
    }

    private bool CanAnswerAll(Coordinator coordinator)
    {
        foreach (var key in _view)
            if (!coordinator.Reads.CanAnswer(_view.Consistency, coordinator.ThisNode.Topology.PartitionOf(key.Key), key.AtLeast)) return false;
        return true;
    }
}
