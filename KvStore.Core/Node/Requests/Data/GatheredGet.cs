using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>
/// A get of several keys that different nodes answer. Each node is asked once, for all its keys, so that it reads no more than fits into one reply. A
/// <see cref="KeyGroup"/> that it cannot answer becomes a request of its own, which looks for the leader. Each key has its own answer or error.
/// </summary>
internal sealed class GatheredGet : ScatterGather
{
    private readonly PooledBytes _request;
    private readonly KeyGroup[] _groups;
    private readonly ReadResult[] _results;
    private readonly List<List<int>> _shares = [];

    /// <summary>The groups that are asked for alone, at the position of their first key.</summary>
    private readonly Alone?[] _alone;
    private readonly long _startedNs;
    private long _capacity = Limits.ReplyBytes;

    private GatheredGet(Coordinator coordinator, in RequestContext context, in GetRequestView view)
        : base(coordinator, context)
    {
        _request = PooledBytes.CopyOf(view.Encoded);
        _results = new ReadResult[view.Count];
        _groups = new KeyGroup[view.Count];
        _alone = new Alone?[view.Count];
        _startedNs = coordinator.ThisNode.NowNs;
    }

    public static void Start(Coordinator coordinator, in RequestContext context, in GetRequestView view)
    {
        if (context.Sink.TryKeep(view.Encoded.Length)) new GatheredGet(coordinator, context, view).Ask(view);
        else coordinator.Refuse<GetKeys>(context, new RequestFault(KvError.Overloaded, Failure.TooMuchWaits));
    }

    /// <summary>An error as the answer to one key.</summary>
    public static ReadResult Failed(ErrorReply error) => new()
    {
        Found = false,
        Error = error.Code,
        Retryable = error.Retryable,
        Partition = error.Partition ?? 0,
        Value = System.Text.Encoding.UTF8.GetBytes(error.Message),
    };

    /// <summary>The answer to a share, whose number begins after those of the keys, or to one group.</summary>
    protected override void Take(int position, in Answer answer)
    {
        if (position >= _results.Length)
        {
            TakeShare(_shares[position - _results.Length], answer);
            return;
        }

        var alone = _alone[position]!;
        var results = Keep(answer) is { } refusal ? AllFailed(alone.Places, refusal) : ResultsOf(alone.Places, answer);

        foreach (var (place, result) in alone.Places.Zip(results)) Put(place, result);

        // The next group is asked on another thread, because a thousand answers may come at once and would overflow the stack.
        if (alone.Next is { } next)
            Continue(() => AskFor(next, results[0] is { Error: KvError.None, Achieved: ReadConsistency.Nearest }));
    }

    protected override void End()
    {
        ForgetAnswers();
        Forget(_request.Length);
        _request.Release();
        var buffer = SpareBuffers.Rent();
        GetReply.Encode(buffer, _results);
        Context.Reply(FrameType.GetReply, buffer.Written);
        SpareBuffers.Return(buffer);
        Coordinator.ObserveRead(Context, RequestKind.MultiGet, _startedNs);
    }

    private void Ask(in GetRequestView view)
    {
        var nodes = new Dictionary<NodeId, List<int>>();
        var targets = new Dictionary<KeyGroup, NodeId>();
        var alone = new List<int>();
        var position = 0;
        foreach (var key in view)
        {
            // The leader may change during this loop, and a group must stay together.
            var group = _groups[position] = KeyGroup.Of(Coordinator, key);
            if (!targets.TryGetValue(group, out var node))
                targets[group] = node = RoutedGet.TargetOf(Coordinator, group.Partition, view.Consistency, group.AtLeast);
            if (node.IsNone) alone.Add(position);
            else if (nodes.TryGetValue(node, out var share)) share.Add(position);
            else nodes.Add(node, [position]);
            position++;
        }

        _shares.AddRange(nodes.Values);
        Expect(_shares.Count + 1); // one more, so that it cannot end before all are asked
        AskAlone(alone);
        var part = _results.Length;
        foreach (var (node, places) in nodes)
        {
            using var rental = SpareBuffers.Rent(out var body);
            GetRequest.Encode(body, view, places);
            Coordinator.Route(new RequestToNode(Coordinator, ContextOf(part++), FrameType.Get, body.Written, node,
                isReplaceable: view.Consistency.MayBeStale()));
        }

        OnPart();
    }

    private void TakeShare(List<int> places, in Answer answer)
    {
        if (Keep(answer) is { } refusal)
        {
            foreach (var place in places) _results[place] = Failed(refusal);
            return;
        }

        var results = ResultsOf(places, answer);
        var elsewhere = new List<int>();
        foreach (var (place, result) in places.Zip(results))
        {
            var isGone = answer.Type == FrameType.Error && result.Error is KvError.Unavailable or KvError.ShuttingDown;
            if (isGone || result.Error == KvError.NotLeader) elsewhere.Add(place);
            else Put(place, result);
        }

        AskAlone(elsewhere);
    }

    private static ReadResult[] ResultsOf(List<int> places, in Answer answer) =>
        answer.TryRead(FrameType.GetReply, GetReply.Decode, out var results) && results.Length == places.Count
            ? results
            : AllFailed(places, answer.Error);

    private static ReadResult[] AllFailed(List<int> places, ErrorReply error) => [.. Enumerable.Repeat(Failed(error), places.Count)];

    /// <summary>
    /// Asks for the groups of a partition one after the other, because each may fill the whole reply. Those that wait for the
    /// newest revisions come last, so that they delay no others.
    /// </summary>
    private void AskAlone(List<int> places)
    {
        var groups = places.GroupBy(place => _groups[place])
            .OrderByDescending(group => LocalReads.IsDetached(group.Key.AtLeast) ? ulong.MaxValue : group.Key.AtLeast.Index).ToList();
        ExpectMore(groups.Count);
        foreach (var partition in groups.GroupBy(group => group.Key.Partition))
        {
            Alone? first = null;
            foreach (var group in partition) first = _alone[group.First()] = new Alone([.. group], Next: first);
            AskFor(first!, isPrimaryMissing: false);
        }
    }

    /// <param name="isPrimaryMissing">The group before this one has waited for the leader in vain, so this one does not wait again.</param>
    private void AskFor(Alone group, bool isPrimaryMissing)
    {
        var view = GetRequestView.Decode(_request.Span);
        var place = group.Places[0];
        using var rental = SpareBuffers.Rent(out var body);
        GetRequest.Encode(body, isPrimaryMissing ? ReadConsistency.Nearest : view.Consistency, view, group.Places);
        if (Volatile.Read(ref _capacity) < 0) ContextOf(place).Reply(ReplyIsFull(_groups[place].Partition));
        else Coordinator.Submit(GetKeys.Of(body.Written), ContextOf(place));
    }

    private static ErrorReply ReplyIsFull(PartitionId partition) => Failure.Refusal(KvError.TooLarge, Failure.ReplyIsFull, hasEffect: false, partition);

    /// <summary>A value that no longer fits into the reply is dropped when it arrives.</summary>
    private void Put(int place, in ReadResult result) => _results[place] =
        result.Error != KvError.None || Interlocked.Add(ref _capacity, -result.Value.Length) >= 0
            ? result
            : Failed(ReplyIsFull(new PartitionId(result.Partition)));

    /// <param name="Places">The positions of a group's keys.</param>
    /// <param name="Next">The group that follows when this one has its answer.</param>
    private sealed record Alone(List<int> Places, Alone? Next);
}
