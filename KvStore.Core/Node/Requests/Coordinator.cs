using System.Buffers;
using KvStore.Core.Node.Backup.Requests;
using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Cluster.Health;
using KvStore.Core.Node.Cluster.Leadership;
using KvStore.Core.Node.Cluster.OldCopies;
using KvStore.Core.Node.FastWrites.Replicas;
using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.Gc;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Requests.Admin;
using KvStore.Core.Node.Requests.Data;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Scrub;
using KvStore.Core.Node.ServiceReports.Runtime;
using KvStore.Core.Node.Tracing.Requests;
using KvStore.Core.Node.Tracing.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests;

/// <summary>
/// Takes every request that reaches this node, routes it to the node that must answer, and ensures exactly one reply. A get that this node may answer is
/// answered on the caller's thread, if its value is small and in memory. A request that needs another node, or a leader, becomes a <see cref="RoutedRequest"/>.
/// </summary>
internal sealed class Coordinator
{
    /// <summary>A read that any replica may answer waits this long for the next leader. Most elections take less, even on a busy machine.</summary>
    private const long TimeoutNs = 1_000_000_000;

    /// <summary>Counts from when a node counts as down, which takes a heartbeat timeout.</summary>
    private const long CutOffAfterNs = 2_000_000_000;

    private readonly ReplicaMap _replicaMap;
    private readonly ParkedRequests _parked = new();
    private volatile bool _leaving;
    private volatile bool _stopped;

    internal Coordinator(
        NodeContext node, ulong starts, ReplicaMap replicaMap, Heartbeats heartbeats, HealthReporter health, Scrubber scrubber, GcHorizonAdvancer gcHorizons)
    {
        Forwarder = new Forwarder(this, node, heartbeats, starts);
        ThisNode = node;
        _replicaMap = replicaMap;
        Heartbeats = heartbeats;
        Health = health;
        Scrubber = scrubber;
        GcHorizons = gcHorizons;
        Reads = new LocalReads(node, replicaMap, heartbeats);
        Explanation = new Explanation(node, Reads, heartbeats, health);
        Exports = new Exports(node, starts, replicaMap);
        Tracer = new RequestTracer(this);
        ServiceReports = new ReportExchange(node);
    }

    internal NodeContext ThisNode { get; }

    internal Heartbeats Heartbeats { get; }

    internal HealthReporter Health { get; }

    internal Scrubber Scrubber { get; }

    internal GcHorizonAdvancer GcHorizons { get; }

    /// <summary>Reports what this node waits for before it may take part on its cloned directory. Empty ends that. The host keeps the peers away.</summary>
    public void AwaitAdmission(string reason) => Health.AdmissionBlockedReason = reason;

    /// <inheritdoc cref="OldCopyDetector.Acknowledge"/>
    public IReadOnlyList<string> AcknowledgeRollbacks() => Health.OldCopies.Acknowledge();

    /// <summary>Answers a <see cref="RemovedWitness"/>. Blocks on the disk, and throws as <see cref="OldCopyDetector.Compare"/>.</summary>
    public Action<IBufferWriter<byte>> CompareStarts(ReadOnlySpan<byte> body) => Health.OldCopies.Compare(body).Encode;

    internal Forwarder Forwarder { get; }

    internal LocalReads Reads { get; }

    internal Explanation Explanation { get; }

    internal Exports Exports { get; }

    internal RequestTracer Tracer { get; }

    internal ReportExchange ServiceReports { get; }

    /// <summary>
    /// The cluster's time for idempotency ids, in milliseconds since the Unix epoch: that of the log here which is furthest ahead, or of the clock. If clocks
    /// were ahead, logs stay there until the clocks have caught up.
    /// </summary>
    public ulong TimeMs => Math.Max(ThisNode.TimeMs, _replicaMap.NewestMs);

    /// <summary>
    /// Whether a majority uses a cluster key that this node does not know. The node then refuses detached writes, because they could never be merged.
    /// </summary>
    public bool IsLockedOut { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>No <see cref="NodeRound"/> begins before this time (ns since boot), because one has failed.</summary>
    internal long RoundsResumeNs { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    internal InlineReads InlineReads { get; } = new();

    internal Node.Etcd.RangeCounts RangeCounts { get; } = new();

    internal Node.Etcd.ShownState EtcdShown { get; } = new();

    /// <summary>Reads must not be answered from now on: the store may be closed, and a closed store looks empty.</summary>
    internal bool IsStopping => _stopped;

    /// <summary>Whether the node is shutting down, and refuses new requests.</summary>
    internal bool IsLeaving => _leaving;

    /// <summary>
    /// Whether a read that began then (ns since boot) has waited long enough for a leader: any replica may answer it now. A node that has just
    /// started waits longer, because it knows of no leader yet.
    /// </summary>
    internal bool HasWaitedLong(long startedNs) => Heartbeats.KnowsWhoIsDown && ThisNode.NowNs - startedNs > TimeoutNs;

    /// <summary>When a read that begins now stops waiting for a leader (ns since boot).</summary>
    internal long TimeoutEndsNs => ThisNode.NowNs + TimeoutNs;

    /// <summary>Takes a request; every request gets exactly one reply, from any thread. Never blocks.</summary>
    public void Submit<TRequest>(in TRequest request, in RequestContext context)
        where TRequest : IRequest<TRequest>, allows ref struct
    {
        if (_leaving)
        {
            Refuse<TRequest>(context, new RequestFault(KvError.ShuttingDown, Failure.IsStopping));
            return;
        }

        try
        {
            request.Run(this, context);
        }
        catch (WireException malformed)
        {
            Refuse<TRequest>(context, Failure.Of(malformed));
        }
        catch (Exception cause)
        {
            // Parts of a batch may be in flight already.
            var fault = Failure.Of(cause, ThisNode.Log, context.Trace);
            Refuse<TRequest>(context, Failure.NoVerdict(fault.Code, fault.Message, TRequest.Type.HasEffect(), null));
        }
    }

    /// <summary>Counts and logs that a listener has refused a client as overloaded.</summary>
    /// <param name="reason">Always the same text for the same reason: the log counts by it.</param>
    public void NoteOverload(string reason) => ThisNode.NoteRefusal(KvError.Overloaded, reason);

    /// <summary>Counts and logs a request that its listener has refused, as any other refusal. Returns the message.</summary>
    internal string NoteRefusal(OverloadCause cause, RequestKind kind, string? message = null)
    {
        ThisNode.Observer.OnRequest(kind, false, KvError.Overloaded, Outcome.NotApplied, durationNs: 0);
        return ThisNode.NoteRefusal(cause, message);
    }

    /// <summary>Counts and traces an answered read that was no <see cref="RoutedRequest"/>.</summary>
    internal void ObserveRead(in RequestContext context, RequestKind kind, long startedNs, bool isQuorum = false, KvError error = KvError.None)
    {
        var nowNs = ThisNode.NowNs;
        ThisNode.Observer.OnRequest(kind, isQuorum, error, Outcome.None, nowNs - startedNs);
        if (!Tracer.Wants(nowNs - startedNs, context.Trace) || context.By == Identity.Node) return;
        var times = new RequestTimes(default, default, startedNs, RoutedNs: 0, BegunNs: startedNs, ConfirmedNs: 0, nowNs);
        Tracer.Report(new TracedRequest(kind, isQuorum, null, error, context.Author, context.Client, context.Trace, times));
    }

    /// <summary>Answers a request that is refused as a whole: it has no effect.</summary>
    internal void Refuse<TRequest>(in RequestContext context, in RequestFault fault)
        where TRequest : IRequest<TRequest>, allows ref struct
    {
        ThisNode.NoteRefusal(fault.Code, fault.Message);
        Refuse<TRequest>(context, ErrorReply.Refusal(fault.Code, fault.Message, TRequest.Type.HasEffect()) with { Operation = (ushort?)fault.Operation });
    }

    /// <summary>Refuses a request for a partition that does not exist.</summary>
    internal bool HasPartition<TRequest>(ushort partition, in RequestContext context)
        where TRequest : IRequest<TRequest>, allows ref struct
    {
        var count = ThisNode.Topology.PartitionCount;
        if (partition < count) return true;
        Refuse<TRequest>(context, new RequestFault(KvError.InvalidRequest, $"there are {count} partitions, and no number {partition}"));
        return false;
    }

    /// <summary>Merges the detached writes of a previous member that its host hands over, if this node leads their partition.</summary>
    /// <param name="author">The previous member that acknowledged the writes.</param>
    /// <param name="message">See <see cref="OldWalWrites.Next"/>.</param>
    /// <returns>Says up to which time the partition has merged that node's writes. May wait for the disk.</returns>
    public Func<ulong> MergeOldWal(NodeId author, ReadOnlySpan<byte> message)
    {
        if (MergeMessage.PartitionOf(message, out _) is not { } partition || _replicaMap.Find(partition) is not { } held) return () => 0;
        held.Shard.Post(ShardEvent.Merge(partition, author, message.ToArray()));
        return () => MergeMark.Of(held.Store, author);
    }

    /// <summary>Retries the requests that waited for a partition's leader. Any thread.</summary>
    internal void OnLeaderChanged(PartitionId partition)
    {
        foreach (var request in _parked.TakeOf(partition)) Route(request);
    }

    /// <summary>
    /// Retries or refuses the requests that wait for a leader. Ends the requests that wait for another node, or for the disk, at their deadline.
    /// </summary>
    internal void Tick()
    {
        Exports.Tick();
        var now = ThisNode.NowNs;
        foreach (var pool in new[] { ThisNode.ClientReads, ThisNode.LargeReads, ThisNode.Scans, ThisNode.LongScans }) pool.EndLate(now);
        foreach (var request in _parked.TakeDue(now)) Route(request);
        Forwarder.Tick(now);
    }

    /// <summary>Refuses new requests, and those that wait for a leader, because other nodes can serve them. Requests in flight continue.</summary>
    internal void Leave()
    {
        _leaving = true;
        // If the session does not count a request as pending after this barrier, the request sees the flag, and is refused.
        Interlocked.MemoryBarrier();
        _parked.Close();
        Tick();
    }

    /// <summary>The shards have stopped. Ends the remaining requests, because answers of other nodes are no longer accepted.</summary>
    internal void Stop()
    {
        _stopped = true;
        Leave();
        Forwarder.Stop();
    }

    /// <summary>Sends a request where it belongs, or keeps it until a leader is known. Throws nothing: shards and timers call it for any request.</summary>
    internal void Route(RoutedRequest request)
    {
        try
        {
            RouteNow(request);
        }
        catch (Exception cause)
        {
            request.Fail(cause);
        }
    }

    private void RouteNow(RoutedRequest request)
    {
        if (!request.IsKept)
        {
            request.EndWithError(KvError.Overloaded, Failure.TooMuchWaits);
            return;
        }

        if (request.IsPointless)
        {
            request.GiveUp();
            return;
        }

        var now = ThisNode.NowNs;
        if (now >= request.DeadlineNs)
        {
            if (request.MayWait) RefuseForLackOfPrimary(request, KvError.DeadlineExceeded);
            else request.EndWithError(KvError.DeadlineExceeded, "the node that must answer was not reached in time");
            return;
        }

        var target = request.Asked = request.TargetOf(Heartbeats);
        if (request.LacksReplyLane) request.OnNotPrimary(target);
        else if (target == ThisNode.Self)
        {
            request.RoutedNs = now;
            if (!request.TryRunHere(ShardOf(request.Partition))) request.EndWithError(KvError.Overloaded, "too many requests are waiting on this node");
        }
        else if (request.NextTo(target, Heartbeats) is { IsNone: false } next && Forwarder.TryForward(request, target, next)) return;
        else if (request is { Forwarded: true, IsWrite: true, MayServeWithoutLeader: true }) request.ServeWithoutLeader();
        else if (request.Forwarded) request.OnNotPrimary(target);
        else if (!request.MayWait) request.EndWithError(KvError.Unavailable, "the node that must answer cannot be reached");
        else if (_leaving) request.EndWithError(KvError.ShuttingDown, Failure.IsStopping);
        else DoWithoutPrimary(request, target);
    }

    /// <summary>
    /// The leader is not known, or cannot be reached. A fast write on a node that is cut off continues at once, and so does a local read whose leader is
    /// silent. Other requests wait while an election is possible. If it is not, local reads are answered here, and fast writes wait until the node counts as
    /// cut off.
    /// </summary>
    private void DoWithoutPrimary(RoutedRequest request, NodeId target)
    {
        if ((request.IsWrite || Heartbeats.IsSilent(target)) && request.MayServeWithoutLeader) request.ServeWithoutLeader();
        else if (MayHavePrimarySoon(request.Partition)) WaitForPrimary(request);
        else if (request.MayServeWithoutLeader) request.ServeWithoutLeader();
        else if (request.WillServeWithoutLeader) Park(request);
        else RefuseForLackOfPrimary(request, KvError.NoQuorum);
    }

    /// <summary>
    /// There is no leader, or it refused. The request waits for the next tick, or for another leader. A read that can do without a leader waits a second at
    /// most.
    /// </summary>
    internal void WaitForPrimary(RoutedRequest request)
    {
        if (!request.IsWrite && HasWaitedLong(request.StartedNs) && request.MayServeWithoutLeader)
        {
            request.ServeWithoutLeader();
            return;
        }

        Park(request);

        // The news of another leader may have overtaken the refusal of the old one. The request would then wait until the next tick.
        if (request.TargetOf(Heartbeats) is { IsNone: false } known && known != request.Asked) OnLeaderChanged(request.Partition);
    }

    /// <summary>
    /// A node that holds the partition decides whether it can do without the leader. If not, or if it cannot be reached now, the request waits.
    /// </summary>
    internal void PassTo(NodeId holder, RoutedRequest request)
    {
        if (request.NextTo(holder, Heartbeats) is not { IsNone: false } next || !Forwarder.TryForward(request, holder, next)) Park(request);
    }

    /// <summary>Keeps a request until the next tick, or the news of another leader.</summary>
    internal void Park(RoutedRequest request)
    {
        request.OnParked();
        if (_parked.TryAdd(request)) return;
        if (_leaving) request.EndWithError(KvError.ShuttingDown, Failure.IsStopping);
        else request.EndWithError(KvError.Overloaded, "too many requests are waiting for a primary");
    }

    private void Refuse<TRequest>(in RequestContext context, ErrorReply error)
        where TRequest : IRequest<TRequest>, allows ref struct
    {
        context.Reply(error);
        if (TRequest.Kind is { } kind) ThisNode.Observer.OnRequest(kind, false, error.Code, error.Outcome, durationNs: 0);
    }

    private void RefuseForLackOfPrimary(RoutedRequest request, KvError code)
    {
        var reach = Reads.ReachOf(request.Partition, Heartbeats.IsReachable);
        if (!reach.IsMajority) code = request.WithoutMajority;
        request.EndWithError(
            code, reach.IsMajority ? "the partition had no primary within the deadline" : reach.Refusal,
            [.. reach.Missing.Select(node => new MissingNode(node.Value, "down"))]);
    }

    /// <summary>Until the upgrade is final, a node may come back with an older release at any time.</summary>
    internal bool KnowsDefaultReads(NodeId node) =>
        ThisNode.Topology.Level.Number >= FeatureLevel.ReadLeases || Heartbeats.Find(node)?.PromiseMs > 0;

    /// <summary>A majority of its replicas is alive, as far as is known.</summary>
    internal bool MayHavePrimarySoon(PartitionId partition) =>
        !Heartbeats.KnowsWhoIsDown || Reads.ReachOf(partition, Heartbeats.IsReachable).IsMajority;

    /// <summary>
    /// Whether this node accepts detached writes: it knows no leader of the partition, and has had no heartbeats from a majority of the replicas for a while. A
    /// relay does not help, because votes are not relayed. Safety does not depend on this. A process that was paused is not cut off (<see cref="Heartbeats"/>).
    /// </summary>
    internal bool IsCutOff(PartitionId partition) =>
        Heartbeats.KnowsWhoIsDown && Heartbeats.LeaderHint(partition).IsNone
        && !Reads.ReachOf(partition, node => Heartbeats.IsAlive(node) || ThisNode.NowNs - (Heartbeats.Find(node)?.DownSinceNs ?? 0) < CutOffAfterNs).IsMajority;

    /// <summary>From now on this node leads nothing if others can, or leads again.</summary>
    internal DrainReply Drain(bool isUndo)
    {
        ThisNode.Drained = !isUndo;
        if (!isUndo) new LeaderDrain(ThisNode, _replicaMap, Heartbeats).HandOver();
        var led = _replicaMap.All.Count(held => held.Status.Read().Role == RaftRole.Leader);
        var (atRisk, detached) = ThisNode.Counters.Unreplicated;
        return new DrainReply((uint)led, (ulong)(atRisk + detached));
    }

    internal Shard ShardOf(PartitionId partition) => _replicaMap.ShardOf(partition);
}
