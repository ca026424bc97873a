using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Table;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>The keys of a get that share a partition and wait for the same revision. One replica answers them all.</summary>
internal readonly record struct KeyGroup(PartitionId Partition, WireRevision AtLeast)
{
    public static KeyGroup Of(Coordinator coordinator, in GetKeyView key) =>
        new(coordinator.ThisNode.Topology.PartitionOf(key.Key), key.AtLeast);
}

/// <summary>
/// Reads several keys into one reply, on a worker. Each <see cref="KeyGroup"/> is read from one
/// pinned state, so the reply never shows half a batch. Each key has its own answer or error.
/// </summary>
/// <param name="freeBytes">The memory that the client has left.</param>
internal sealed class MultiKeyRead(Coordinator coordinator, ReadConsistency consistency, int freeBytes)
{
    private static readonly RequestFault s_notHere = new(KvError.NotLeader, "this node cannot answer for the key now");

    private readonly Dictionary<KeyGroup, PinnedRead> _pinned = [];
    private int _capacity = Math.Min(Limits.ReplyBytes, freeBytes);

    /// <summary>A client never retries after 'too large'. So it gets that only if a lack of memory is not the cause.</summary>
    private RequestFault DoesNotFit => freeBytes < Limits.ReplyBytes
        ? new RequestFault(KvError.Overloaded, Failure.AnswersWait)
        : new RequestFault(KvError.TooLarge, Failure.ReplyIsFull);

    /// <summary>Writes the reply. Returns <see cref="ReadEnd.NotReached"/> if a group got <c>not_leader</c>.</summary>
    /// <param name="mayAnswer">Whether this node may answer for a group.</param>
    public ReadEnd Run(ByteBuffer reply, in GetRequestView view, Predicate<KeyGroup> mayAnswer)
    {
        if (!CachedAttempt.IsRunning) AskForBlocks(view);
        var writer = GetReply.Begin(reply, view.Count);
        var end = ReadEnd.Answered;
        try
        {
            foreach (var key in view)
            {
                var group = KeyGroup.Of(coordinator, key);
                var fault = mayAnswer(group) ? Append(ref writer, group, key.Key, view.SizesOnly) : s_notHere;
                if (fault is { } reason) AppendError(ref writer, group.Partition, reason);
                if (fault == s_notHere) end = ReadEnd.NotReached;
            }
        }
        finally
        {
            foreach (var pinned in _pinned.Values) pinned.Dispose();
        }

        writer.Complete();
        return end;
    }

    private void AskForBlocks(in GetRequestView view)
    {
        var ahead = new ReadAhead { ReadsValues = !view.SizesOnly };
        foreach (var key in view)
            ahead.AddKey(coordinator.Reads.StoreOf(KeyGroup.Of(coordinator, key).Partition), key.Key.ToArray());
        ahead.Run();
    }

    /// <summary>Adds the answer for a key, or says why there is none. A corrupt record must not fail the other keys.</summary>
    private RequestFault? Append(ref WireWriter writer, KeyGroup group, ReadOnlySpan<byte> key, bool sizesOnly)
    {
        try
        {
            if (!_pinned.TryGetValue(group, out var pinned))
                _pinned[group] = pinned = coordinator.Reads.Pin(group.Partition, consistency, group.AtLeast);
            var capacity = CachedAttempt.IsLimited ? Math.Min(_capacity, NodeContext.MaxBytesNow) : _capacity;
            var end = coordinator.Reads.Append(ref writer, pinned, key, sizesOnly, capacity, out var valueBytes);
            CachedAttempt.Spend(end == ReadEnd.DoesNotFit ? long.MaxValue : valueBytes);
            _capacity -= valueBytes;
            return end switch
            {
                ReadEnd.DoesNotFit => DoesNotFit,
                ReadEnd.NotReached => s_notHere,
                _ => null,
            };
        }
        catch (IOException corruption)
        {
            return Failure.Of(corruption, coordinator.ThisNode.Log);
        }
    }

    private void AppendError(ref WireWriter writer, PartitionId partition, in RequestFault fault)
    {
        coordinator.ThisNode.NoteRefusal(fault.Code, fault.Message);
        var result = GatheredGet.Failed(Failure.Refusal(fault.Code, fault.Message, hasEffect: false, partition));
        GetReply.Append(ref writer, result, result.Value.Span);
    }
}
