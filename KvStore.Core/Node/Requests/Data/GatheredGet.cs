using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>
/// A get of several keys that different nodes answer. Each node is asked once, for all its keys, so that it reads no more than fits into one reply. A key that
/// it cannot answer becomes a request of its own, which looks for the leader. Each key has its own answer or error.
/// </summary>
internal sealed class GatheredGet : ScatterGather
{
    private readonly PooledBytes _request;
    private readonly ReadResult[] _results;
    private readonly List<List<int>> _shares = [];

    /// <summary>For a key that is asked for alone: the one that follows when it has its answer. Null if there is none.</summary>
    private readonly int?[] _next;
    private readonly long _startedNs;
    private long _capacity = Limits.ReplyBytes;

    private GatheredGet(Coordinator coordinator, in RequestContext context, in GetRequestView view)
        : base(coordinator, context)
    {
        _request = PooledBytes.CopyOf(view.Encoded);
        _results = new ReadResult[view.Count];
        _next = new int?[view.Count];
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

    /// <summary>The answer to a share, whose number begins after those of the keys, or to one key.</summary>
    protected override void Take(int position, in Answer answer)
    {
        if (position >= _results.Length)
        {
            TakeShare(_shares[position - _results.Length], answer);
            return;
        }

        if (Keep(answer) is { } refusal) _results[position] = Failed(refusal);
        else Put(position, answer.TryRead(FrameType.GetReply, GetReply.DecodeSingle, out var result) ? result : Failed(answer.Error));

        // The next key is asked on another thread, because a thousand answers may come at once and would overflow the stack.
        if (_next[position] is { } next) Continue(() => AskFor(next, _results[position] is { Error: KvError.None, Achieved: ReadConsistency.Nearest }));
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
        ThisNode.Observe(RequestKind.MultiGet, false, KvError.None, Outcome.None, _startedNs);
    }

    private void Ask(in GetRequestView view)
    {
        var nodes = new Dictionary<NodeId, List<int>>();
        var alone = new List<int>();
        var position = 0;
        foreach (var key in view)
        {
            var node = RoutedGet.TargetOf(Coordinator, ThisNode.Topology.PartitionOf(key.Key), view.Consistency, key.AtLeast);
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
            var body = SpareBuffers.Rent();
            GetRequest.Encode(body, view, places);
            Coordinator.Route(new RequestToNode(Coordinator, ContextOf(part++), FrameType.Get, body.Written, node,
                isReplaceable: view.Consistency != ReadConsistency.Quorum));
            SpareBuffers.Return(body);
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

        // The reply for a single key has no field for an error of that key.
        if (answer.TryRead(FrameType.GetReply, GetReply.Decode, out var results) && results.Length == places.Count)
        {
            for (var i = 0; i < results.Length; i++)
                if (results[i].Error != KvError.NotLeader) Put(places[i], results[i]);
            AskAlone([.. places.Where((_, i) => results[i].Error == KvError.NotLeader)]);
            return;
        }

        var error = answer.Error;
        if (error.Code is KvError.NotLeader or KvError.Unavailable or KvError.ShuttingDown) AskAlone(places);
        else
        {
            foreach (var place in places) _results[place] = Failed(error);
        }
    }

    /// <summary>
    /// Asks for the keys of a partition one after the other, because each may fill the whole reply. Those that wait for the newest revisions come last, so that
    /// they delay no others.
    /// </summary>
    private void AskAlone(List<int> places)
    {
        if (places.Count == 0) return;
        ExpectMore(places.Count);
        var keys = new List<(PartitionId Partition, ulong Awaited)>();
        foreach (var key in GetRequestView.Decode(_request.Span))
            keys.Add((ThisNode.Topology.PartitionOf(key.Key), key.AtLeast is { IsNone: false, Index: 0 } ? ulong.MaxValue : key.AtLeast.Index));
        foreach (var partition in places.OrderBy(place => keys[place].Awaited).GroupBy(place => keys[place].Partition))
        {
            foreach (var (place, next) in partition.Zip(partition.Skip(1))) _next[place] = next;
            AskFor(partition.First(), isPrimaryMissing: false);
        }
    }

    /// <param name="isPrimaryMissing">The key before this one has waited for the leader in vain, so this one does not wait again.</param>
    private void AskFor(int place, bool isPrimaryMissing)
    {
        var view = GetRequestView.Decode(_request.Span);
        var body = SpareBuffers.Rent();
        var position = 0;
        foreach (var key in view)
        {
            if (position++ != place) continue;
            GetRequest.Encode(body, isPrimaryMissing ? ReadConsistency.Nearest : view.Consistency, key.Key, key.AtLeast, view.SizesOnly);
            break;
        }

        var one = GetRequestView.Decode(body.Written);
        if (Volatile.Read(ref _capacity) < 0) ContextOf(place).Reply(ReplyIsFull(ThisNode.Topology.PartitionOf(one.First.Key)));
        else Coordinator.Submit(new GetKeys(one), ContextOf(place));
        SpareBuffers.Return(body);
    }

    private static ErrorReply ReplyIsFull(PartitionId partition) => Failure.Refusal(KvError.TooLarge, Failure.ReplyIsFull, isWrite: false, partition);

    /// <summary>A value that no longer fits into the reply is dropped when it arrives.</summary>
    private void Put(int place, in ReadResult result) => _results[place] = Interlocked.Add(ref _capacity, -result.Value.Length) >= 0
        ? result
        : Failed(ReplyIsFull(new PartitionId(result.Partition)));
}
