using System.Buffers;
using KvStore.Core.Node;
using KvStore.Core.Node.Requests;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Tests.Simulation.Coordination;

/// <summary>The connections of one client. Each request ends exactly once: with the body of its reply, or with a failure.</summary>
internal sealed class SimLink(SimCluster cluster, Prng random)
{
    private const long NsPerMs = 1_000_000;
    private const long PingEveryMs = 250;

    /// <summary>The client closes the connection to a node that has not answered its pings for this long.</summary>
    private const long SilenceMs = 2_000;

    private readonly List<Call> _calls = [];
    private bool _isPinging;

    /// <summary>Of a hundred replies, so many are lost with their connection.</summary>
    public int LostPercent { get; set; }

    /// <summary>Each reply is late by up to this time.</summary>
    public int LateMs { get; set; }

    public Author? Author { get; init; }

    public SimCluster Cluster => cluster;

    public Prng Random => random;

    public long NowMs => cluster.World.NowNs / NsPerMs;

    public void After(long delayMs, Action action) => cluster.World.After(delayMs * NsPerMs, action);

    /// <summary>Returns 0 if no node runs.</summary>
    public int AnyNode() => cluster.Running.Select(node => (int)node.Self.Value).ToList() is { Count: > 0 } nodes ? nodes[random.Next(nodes.Count)] : 0;

    /// <summary>Returns a node if it answers pings. Otherwise it returns another one that does, or any node if none does.</summary>
    public int Prefer(int node)
    {
        if (AnswersPings(node)) return node;
        var others = cluster.Running.Select(other => (int)other.Self.Value).Where(AnswersPings).ToList();
        return others.Count > 0 ? others[random.Next(others.Count)] : AnyNode();
    }

    /// <summary>Returns the newest primary of a key, or any node.</summary>
    public int PrimaryOf(string key)
    {
        var partition = cluster.PartitionOf(key);
        var leaders = cluster.Running.Where(node => node.StatusOf(partition)?.Role == RaftRole.Leader);
        return Prefer(leaders.MaxBy(node => node.StatusOf(partition)!.Read().Term)?.Self.Value ?? 0);
    }

    public void Send(int node, FrameType type, Action<IBufferWriter<byte>> encode, long timeoutMs, Action<byte[]?, KvException?> ended)
    {
        if (!cluster.IsUp(node))
        {
            After(1, () => ended(null, new KvException(KvError.Unreachable, "no node answers", Outcome.NotApplied)));
            return;
        }

        var body = new ArrayBufferWriter<byte>();
        encode(body);
        var call = new Call(this, cluster[node], cluster.SchedulerOf(node), NowMs + timeoutMs + PingEveryMs, ended) { HeardMs = NowMs };
        _calls.Add(call);
        call.Scheduler.Deliver(() => new RequestFrame
        {
            Type = type,
            Body = body.WrittenSpan,
            Context = new RequestContext { Sink = call, Id = 1, DeadlineNs = cluster.ClockOf(node).BootTimeNs + (timeoutMs * NsPerMs), Author = Author },
        }.SubmitTo(call.Node.Coordinator));
        if (!_isPinging) Ping();
    }

    private bool AnswersPings(int node) => cluster.IsUp(node) && !cluster.SchedulerOf(node).Paused;

    private void Ping()
    {
        foreach (var call in _calls.ToList())
        {
            if (!call.Scheduler.Paused) call.HeardMs = NowMs;
            if (call.Scheduler.Dead || NowMs - call.HeardMs >= SilenceMs || NowMs >= call.DeadlineMs) Break(call);
        }

        _isPinging = _calls.Count > 0;
        if (_isPinging) After(PingEveryMs, Ping);
    }

    private void Break(Call call)
    {
        if (_calls.Remove(call)) After(1, () => call.Ended(null, new KvException(KvError.ConnectionLost, "the connection broke", Outcome.Unknown)));
    }

    private void OnReply(Call call, FrameType type, byte[] body)
    {
        if (random.Chance(LostPercent, 100)) Break(call);
        if (!_calls.Remove(call)) return;
        var failure = type == FrameType.Error && ErrorReply.Decode(body) is var error ? new KvException(error, error.Outcome) : null;
        cluster.World.After(100_000 + (random.Next(LateMs + 1) * NsPerMs), () => call.Ended(failure is null ? body : null, failure));
    }

    private sealed class Call(SimLink link, KvNode node, NodeScheduler scheduler, long deadlineMs, Action<byte[]?, KvException?> ended) : IReplySink
    {
        private bool _isAnswered;

        public KvNode Node => node;

        public NodeScheduler Scheduler => scheduler;

        public long DeadlineMs => deadlineMs;

        public Action<byte[]?, KvException?> Ended => ended;

        public long HeardMs { get; set; }

        public bool IsOpen => link._calls.Contains(this);

        public void Reply(ulong requestId, in Answer answer)
        {
            Invariant.Check(!_isAnswered); // A request has one reply.
            _isAnswered = true;
            link.OnReply(this, answer.Type, answer.Body.ToArray());
        }
    }
}
