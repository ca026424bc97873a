using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>
/// Several keys that this node answers: a whole get, or its share of one. It reads no more than fits into one reply. Each key has its own answer. A key that
/// this node may not answer, or not soon, gets <see cref="KvError.NotLeader"/>.
/// </summary>
internal sealed class GetShare
{
    private static readonly RequestFault s_notHere = new(KvError.NotLeader, "this node cannot answer for the key now");

    private readonly Coordinator _coordinator;
    private readonly RequestContext _context;
    private readonly PooledBytes _body;
    private readonly bool[] _isRefused;
    private int _left = 1;

    private GetShare(Coordinator coordinator, in RequestContext context, in GetRequestView view)
    {
        _coordinator = coordinator;
        _context = context;
        _body = PooledBytes.CopyOf(view.Encoded);
        _isRefused = new bool[view.Count];
    }

    private NodeContext ThisNode => _coordinator.ThisNode;

    public static void Start(Coordinator coordinator, in RequestContext context, in GetRequestView view)
    {
        if (context.Sink.TryKeep(view.Encoded.Length)) new GetShare(coordinator, context, view).Confirm(view);
        else coordinator.Refuse<GetKeys>(context, new RequestFault(KvError.Overloaded, Failure.TooMuchWaits));
    }

    /// <summary>Waits for what the leaders must confirm, but not until the deadline: the caller has other ways, and needs time for them.</summary>
    private void Confirm(in GetRequestView view)
    {
        var deadlineNs = Math.Min(_coordinator.TimeoutEndsNs, ThisNode.NowNs + ((_context.DeadlineNs - ThisNode.NowNs) / 2));
        var position = 0;
        foreach (var key in view)
        {
            var partition = ThisNode.Topology.PartitionOf(key.Key);
            if (!_coordinator.Reads.Holds(partition)) _isRefused[position] = true;
            else if (!_coordinator.Reads.CanAnswer(view.Consistency, partition, key.AtLeast))
            {
                Interlocked.Increment(ref _left);
                var isPosted = _coordinator.ShardOf(partition).TryPostRead(new ReadBarrier
                {
                    Partition = partition,
                    DeadlineNs = deadlineNs,
                    Completion = new Waiting(this, position),
                    Consistency = view.Consistency,
                    AtLeast = view.Consistency == ReadConsistency.Quorum ? default : key.AtLeast.FromWire().Version,
                });
                if (!isPosted) OnConfirmed(position, false);
            }

            position++;
        }

        OnConfirmed();
    }

    private void OnConfirmed(int position, bool mayAnswer)
    {
        _isRefused[position] = !mayAnswer;
        OnConfirmed();
    }

    /// <summary>After the last of them the keys are read on another thread, because that may wait for the disk often.</summary>
    private void OnConfirmed()
    {
        if (Interlocked.Decrement(ref _left) > 0) return;
        if (ThisNode.ClientReads.TryPost(_context.Client, _body.Length, Run, _context.DeadlineNs)) return;
        Refuse(new RequestFault(KvError.Overloaded, Failure.DiskIsBusy));
        Release();
    }

    private void Run()
    {
        var startedNs = ThisNode.NowNs;
        var buffer = SpareBuffers.Rent();
        try
        {
            if (startedNs >= _context.DeadlineNs)
            {
                Refuse(new RequestFault(KvError.DeadlineExceeded, Failure.DiskReadTimedOut));
                return;
            }

            Read(buffer);
            if (_coordinator.IsStopping)
            {
                Refuse(new RequestFault(KvError.ShuttingDown, Failure.IsStopping));
                return;
            }

            _context.Reply(FrameType.GetReply, buffer.Written);
            if (_context.By != Identity.Node) ThisNode.Observe(RequestKind.MultiGet, false, KvError.None, Outcome.None, startedNs);
        }
        catch (ReplicaGoneException) when (_context.By != Identity.Node)
        {
            // A replica has moved to another node.
            _coordinator.Submit(GetKeys.Of(_body.Span), _context);
        }
        catch (Exception cause)
        {
            Refuse(Failure.Of(cause, ThisNode.Log));
        }
        finally
        {
            SpareBuffers.Return(buffer);
            Release();
        }
    }

    private void Read(ByteBuffer reply)
    {
        var view = GetRequestView.Decode(_body.Span);
        var writer = GetReply.Begin(reply, view.Count);

        // A client never retries after 'too large'. So it gets that error only if a lack of memory was not the cause.
        var free = _context.Sink.CapacityBytes;
        var capacity = Math.Min(Limits.ReplyBytes, free);
        var doesNotFit = free < Limits.ReplyBytes
            ? new RequestFault(KvError.Overloaded, Failure.AnswersWait)
            : new RequestFault(KvError.TooLarge, Failure.ReplyIsFull);
        var position = 0;
        foreach (var key in view)
        {
            var partition = ThisNode.Topology.PartitionOf(key.Key);
            var fault = _isRefused[position++] ? s_notHere : ReadOne(ref writer, partition, view, key, ref capacity, doesNotFit);
            if (fault is { } reason) AppendError(ref writer, partition, reason);
        }

        writer.Complete();
    }

    /// <summary>Adds the answer for a key, or says why there is none. A corrupt record must not fail the other keys.</summary>
    private RequestFault? ReadOne(
        ref WireWriter writer, PartitionId partition, scoped in GetRequestView view, scoped in GetKeyView key, ref int capacity, in RequestFault doesNotFit)
    {
        try
        {
            var end = _coordinator.Reads.Append(ref writer, partition, key.Key, view.Consistency, key.AtLeast, view.SizesOnly, capacity, out var valueBytes);
            capacity -= valueBytes;
            return end switch
            {
                ReadEnd.DoesNotFit => doesNotFit,
                ReadEnd.NotReached => s_notHere,
                _ => null,
            };
        }
        catch (IOException corruption)
        {
            return Failure.Of(corruption, ThisNode.Log);
        }
    }

    private void AppendError(ref WireWriter writer, PartitionId partition, in RequestFault fault)
    {
        ThisNode.NoteRefusal(fault.Code, fault.Message);
        var result = GatheredGet.Failed(Failure.Refusal(fault.Code, fault.Message, isWrite: false, partition));
        GetReply.Append(ref writer, result, result.Value.Span);
    }

    private void Refuse(in RequestFault fault) => _coordinator.Refuse<GetKeys>(_context, fault);

    private void Release()
    {
        _context.Sink.Forget(_body.Length);
        _body.Release();
    }

    /// <summary>One key that waits for its leader.</summary>
    private sealed class Waiting(GetShare share, int position) : IBarrierCompletion
    {
        public void OnBarrier(PartitionId partition, BarrierVerdict verdict, NodeId leader) => share.OnConfirmed(position, verdict == BarrierVerdict.Ready);
    }
}
