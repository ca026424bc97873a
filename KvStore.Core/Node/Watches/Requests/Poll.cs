using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Requests.Data;
using KvStore.Core.Node.Requests.Watch;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Watches.Replicas;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Table;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Watches.Requests;

/// <summary>
/// One poll on the node that answers it. It waits at its feed until there is news. Where its position is not valid, it begins a listing: the leader is
/// confirmed, as for a quorum read, and the feed is attached before the first page is read.
/// </summary>
internal sealed class Poll : IHeldPoll, IBarrierCompletion
{
    private const string TooMany = "the watches of the client's host take too much of this node's memory: watch a common prefix instead of many keys";

    private readonly Coordinator _coordinator;
    private readonly RequestContext _context;
    private readonly Feed _feed;

    /// <summary>The logs in which a listing begins, by partition. It is locked while barriers are pending.</summary>
    private Dictionary<ushort, FeedLog>? _listings;
    private int _barriers;
    private bool _lacksMemory;

    private Poll(Coordinator coordinator, in RequestContext context, ChangesRequest request, Feed feed)
    {
        (_coordinator, _context, Request, _feed) = (coordinator, context, request, feed);
        StartedNs = coordinator.ThisNode.NowNs;
        DueNs = Math.Min(StartedNs + (request.WaitMs * 1_000_000L), context.DeadlineNs);
    }

    public ChangesRequest Request { get; }

    public long DueNs { get; set; }

    public long StartedNs { get; set; }

    public ulong Host => _context.Client.Host;

    public bool IsOpen => _context.Sink.IsOpen;

    private NodeContext ThisNode => _coordinator.ThisNode;

    public static void Start(Coordinator coordinator, in RequestContext context, ChangesRequest request)
    {
        var feeds = coordinator.ShardOf(default).Feeds;
        if (feeds.Open(request.Prefix, request.IsKey, context.Client.Host) is not { } feed || !feeds.Memory.TryTake(context.Client.Host, BytesOf(request)))
        {
            coordinator.Refuse<WatchKeys>(context, new RequestFault(KvError.Overloaded, TooMany));
            return;
        }

        Interlocked.Increment(ref coordinator.ThisNode.Counters.Watchers);
        var poll = new Poll(coordinator, context, request, feed);
        if ((request.WaitMs == 0 && request.Positions.Length > 0) || !feed.TryHold(poll)) poll.Answer();
    }

    public void Answer()
    {
        if (!IsOpen)
        {
            Refuse(KvError.Unavailable, Failure.ClientHasLeft);
            return;
        }

        var unknown = Array.FindAll(Request.Positions, position => _feed.LogAfter(position) is null && Leads(new PartitionId(position.Partition)));
        if (unknown.Length > 0) BeginListings(unknown);
        else if (Array.Exists(Request.Positions, position => position.IsListing)) ReplyWithPages();
        else Reply(mayWait: false);
    }

    public void OnBarrier(PartitionId partition, BarrierVerdict verdict, NodeId leader)
    {
        // This runs on the shard's thread, between two entries. The feed gets every entry that the listing does not show.
        if (verdict == BarrierVerdict.Ready)
        {
            var log = _coordinator.ShardOf(partition).ReplicaOf(partition).Feeds.Attach(_feed);
            lock (_listings!)
            {
                if (log is null) _lacksMemory = true;
                else _listings.Add(partition.Value, log);
            }
        }

        if (Interlocked.Decrement(ref _barriers) > 0) return;
        if (_lacksMemory) Refuse(KvError.Overloaded, TooMany);
        else ReplyWithPages();
    }

    private static int BytesOf(ChangesRequest request) =>
        400 + request.Prefix.Length + request.Positions.Sum(position => 40 + (position.NextKey?.Length ?? 0));

    private bool Leads(PartitionId partition) => _coordinator.Reads.Status(partition)?.Role == RaftRole.Leader;

    /// <summary>A partition that is not confirmed in half of the time is left out, so that the others still get their reply.</summary>
    private void BeginListings(FeedPosition[] positions)
    {
        var deadlineNs = ThisNode.NowNs + ((_context.DeadlineNs - ThisNode.NowNs) / 2);
        var round = positions.Length == 1 ? null : NodeRound.Plan(
            _coordinator, _context with { DeadlineNs = deadlineNs }, ReadConsistency.Quorum,
            positions.Select(position => new PartitionId(position.Partition)));
        if (round is null) PostBarriers(positions, deadlineNs, isConfirmed: false);
        else round.Start(() => PostBarriers(positions, deadlineNs, round.Holds()));
    }

    private void PostBarriers(FeedPosition[] positions, long deadlineNs, bool isConfirmed)
    {
        (_listings, _barriers) = ([], positions.Length);
        foreach (var position in positions)
        {
            var partition = new PartitionId(position.Partition);
            if (position.Feed != 0) Interlocked.Increment(ref ThisNode.Counters.WatchGaps);
            var barrier = new ReadBarrier
            {
                Partition = partition,
                DeadlineNs = deadlineNs,
                Completion = this,
                SkipsConfirmation = isConfirmed,
            };
            if (!_coordinator.ShardOf(partition).TryPostRead(barrier)) OnBarrier(partition, BarrierVerdict.Expired, default);
        }
    }

    private void ReplyWithPages()
    {
        if (!ThisNode.Scans.TryPost(_context.Client, Request.Prefix.Length, () => Reply(mayWait: true), _context.DeadlineNs))
            Refuse(KvError.Overloaded, "too many scans wait on this node");
    }

    /// <param name="mayWait">Whether this thread may read from the disk, and take long.</param>
    private void Reply(bool mayWait)
    {
        try
        {
            if (mayWait && ThisNode.NowNs >= _context.DeadlineNs)
            {
                Refuse(KvError.DeadlineExceeded, Failure.DiskReadTimedOut);
                return;
            }

            if (mayWait && !CachedAttempt.IsRunning) AskForBlocks();
            var budget = new ReplyBudget(Math.Min(ThisNode.Options.PollReplyBytes, _context.Sink.CapacityBytes), Request.KeysOnly);
            var reply = new PollReader(_coordinator, _feed, budget, Request.SkipsListings).Read(Request.Positions, _listings);
            if (_coordinator.IsStopping) Refuse(KvError.ShuttingDown, Failure.IsStopping);
            else if (budget.Bytes <= NodeContext.MaxBytesNow) Send(reply);
            else if (mayWait) SendLarge(reply, budget.Bytes);
            else if (!ThisNode.LongWork.TryPost(_context.Client, 0, () => SendLarge(reply, budget.Bytes))) Refuse(KvError.Overloaded, Failure.TooMuchWaits);
        }
        catch (Exception cause) when (cause is not ColdReadException)
        {
            var fault = Failure.Of(cause, ThisNode.Log);
            Refuse(fault.Code, fault.Message);
        }
    }

    /// <summary>Only for the listings that begin, because a later reply seldom reaches all partitions.</summary>
    private void AskForBlocks()
    {
        if (_listings is null || Request.IsKey || Request.SkipsListings) return;
        var ahead = new ReadAhead();
        var end = ScanRange.SuccessorOf(_feed.Prefix.Span);
        foreach (var partition in _listings.Keys)
            ahead.AddRange(_coordinator.Reads.StoreOf(new PartitionId(partition)), _feed.Prefix, end);
        ahead.Run();
    }

    /// <summary>All watchers share a large value until it is encoded. It is not encoded for a connection that would refuse it.</summary>
    private void SendLarge(ChangesReply reply, long bytes)
    {
        if (bytes > _context.Sink.CapacityBytes) Refuse(KvError.Overloaded, Failure.AnswersWait);
        else Send(reply);
    }

    private void Send(ChangesReply reply)
    {
        _context.Reply(FrameType.ChangesReply, reply.Encode);
        End();
    }

    private void Refuse(KvError code, string message)
    {
        _coordinator.Refuse<WatchKeys>(_context, new RequestFault(code, message));
        End();
    }

    private void End()
    {
        _coordinator.ShardOf(default).Feeds.Memory.Return(_context.Client.Host, BytesOf(Request));
        Interlocked.Decrement(ref ThisNode.Counters.Watchers);
    }
}
