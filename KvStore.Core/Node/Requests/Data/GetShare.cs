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
    /// <summary>A get of more keys is not tried on the thread that has confirmed it.</summary>
    private const int MaxKeysNow = 128;

    private readonly Coordinator _coordinator;
    private readonly RequestContext _context;
    private readonly PooledBytes _body;
    private readonly Dictionary<KeyGroup, Waiting> _groups = [];
    private readonly NodeRound? _round;
    private readonly int _keys;
    private int _left = 1;

    private GetShare(Coordinator coordinator, in RequestContext context, in GetRequestView view, NodeRound? round)
    {
        _coordinator = coordinator;
        _context = context;
        _body = PooledBytes.CopyOf(view.Encoded);
        (_round, _keys) = (round, view.Count);
    }

    private NodeContext ThisNode => _coordinator.ThisNode;

    /// <param name="round">Confirms all keys. If it fails, the get becomes a <see cref="GatheredGet"/>.</param>
    public static void Start(
        Coordinator coordinator, in RequestContext context, in GetRequestView view, NodeRound? round = null)
    {
        if (!context.Sink.TryKeep(view.Encoded.Length))
            coordinator.Refuse<GetKeys>(context, new RequestFault(KvError.Overloaded, Failure.TooMuchWaits));
        else if (round is null) new GetShare(coordinator, context, view, round).Confirm(view);
        else round.Start(new GetShare(coordinator, context, view, round).OnConfirmed);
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

    /// <summary>After the last of them, a small get from memory is answered here, and any other by a worker.</summary>
    private void OnConfirmed()
    {
        if (Interlocked.Decrement(ref _left) > 0) return;
        if (_keys <= MaxKeysNow && TryRun(isNow: true)) return;
        if (ThisNode.ClientReads.TryPost(_context.Client, _body.Length, () => TryRun(), _context.DeadlineNs)) return;
        Refuse(new RequestFault(KvError.Overloaded, Failure.DiskIsBusy));
        Release();
    }

    /// <summary>A read that must begin again on another thread keeps its body.</summary>
    /// <param name="isNow">Whether this thread gives up on a read that takes long. It then returns false.</param>
    private bool TryRun(bool isNow = false)
    {
        var startedNs = ThisNode.NowNs;
        using var rental = SpareBuffers.Rent(out var buffer);
        try
        {
            var isLate = startedNs >= _context.DeadlineNs;
            if (!isLate && _round?.Holds() != false)
            {
                if (!isNow) Read(buffer);
                else if (!_coordinator.InlineReads.TryRun(() => Read(buffer))) return false;
            }

            if (_round?.Holds() == false) GatheredGet.Start(_coordinator, _context, GetRequestView.Decode(_body.Span));
            else if (isLate) Refuse(new RequestFault(KvError.DeadlineExceeded, Failure.DiskReadTimedOut));
            else if (_coordinator.IsStopping) Refuse(new RequestFault(KvError.ShuttingDown, Failure.IsStopping));
            else
            {
                _context.Reply(FrameType.GetReply, buffer.Written);
                if (_context.By != Identity.Node) _coordinator.ObserveRead(_context, RequestKind.MultiGet, startedNs);
            }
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

        Release();
        return true;
    }

    private void Read(ByteBuffer buffer)
    {
        var view = GetRequestView.Decode(_body.Span);
        new MultiKeyRead(_coordinator, view.Consistency, _context.Sink.CapacityBytes)
            .Run(buffer, view, group => _round is not null || _groups[group].MayAnswer);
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
