using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Table;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>
/// Several keys that this node answers: a whole get, or its share of one. It reads no more than fits into one reply. Each key has its own answer. A key that
/// this node may not answer, or not soon, gets <see cref="KvError.NotLeader"/>.
/// </summary>
internal sealed class GetShare
{
    private readonly Coordinator _coordinator;
    private readonly RequestContext _context;
    private readonly PooledBytes _body;
    private readonly Dictionary<KeyGroup, Waiting> _groups = [];
    private int _left = 1;

    private GetShare(Coordinator coordinator, in RequestContext context, in GetRequestView view)
    {
        _coordinator = coordinator;
        _context = context;
        _body = PooledBytes.CopyOf(view.Encoded);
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
        foreach (var key in view)
        {
            var group = KeyGroup.Of(_coordinator, key);
            if (_groups.ContainsKey(group)) continue;
            var partition = group.Partition;
            var waiting = _groups[group] = new Waiting(this) { MayAnswer = _coordinator.Reads.Holds(partition) };
            if (waiting.MayAnswer && !_coordinator.Reads.CanAnswer(view.Consistency, partition, key.AtLeast))
            {
                Interlocked.Increment(ref _left);
                var isPosted = _coordinator.ShardOf(partition).TryPostRead(new ReadBarrier
                {
                    Partition = partition,
                    DeadlineNs = deadlineNs,
                    Completion = waiting,
                    Consistency = view.Consistency,
                    AtLeast = view.Consistency == ReadConsistency.Quorum ? default : key.AtLeast.FromWire().Version,
                });
                if (!isPosted) waiting.OnBarrier(partition, BarrierVerdict.Expired, leader: default);
            }
        }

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

    /// <summary>A read that must begin again on another thread keeps its body.</summary>
    private void Run()
    {
        Answer();
        Release();
    }

    private void Answer()
    {
        var startedNs = ThisNode.NowNs;
        using var rental = SpareBuffers.Rent(out var buffer);
        try
        {
            if (startedNs >= _context.DeadlineNs)
            {
                Refuse(new RequestFault(KvError.DeadlineExceeded, Failure.DiskReadTimedOut));
                return;
            }

            var view = GetRequestView.Decode(_body.Span);
            new MultiKeyRead(_coordinator, view.Consistency, _context.Sink.CapacityBytes)
                .Run(buffer, view, group => _groups[group].MayAnswer);
            if (_coordinator.IsStopping)
            {
                Refuse(new RequestFault(KvError.ShuttingDown, Failure.IsStopping));
                return;
            }

            _context.Reply(FrameType.GetReply, buffer.Written);
            if (_context.By != Identity.Node) _coordinator.ObserveRead(_context, RequestKind.MultiGet, startedNs);
        }
        catch (ReplicaGoneException) when (_context.By != Identity.Node)
        {
            // A replica has moved to another node.
            _coordinator.Submit(GetKeys.Of(_body.Span), _context);
        }
        catch (Exception cause) when (cause is not ColdReadException)
        {
            Refuse(Failure.Of(cause, ThisNode.Log));
        }
    }

    private void Refuse(in RequestFault fault) => _coordinator.Refuse<GetKeys>(_context, fault);

    private void Release()
    {
        _context.Sink.Forget(_body.Length);
        _body.Release();
    }

    /// <summary>A group of keys that may have to wait for its leader.</summary>
    private sealed class Waiting(GetShare share) : IBarrierCompletion
    {
        public bool MayAnswer { get; set; }

        public void OnBarrier(PartitionId partition, BarrierVerdict verdict, NodeId leader)
        {
            MayAnswer = verdict == BarrierVerdict.Ready;
            share.OnConfirmed();
        }
    }
}
