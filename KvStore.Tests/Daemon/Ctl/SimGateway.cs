using System.IO.Pipelines;
using System.Text;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation;

namespace KvStore.Tests.Daemon.Ctl;

/// <summary>Runs the real kvctl against the first node of a simulated cluster. The world runs only while a request waits.</summary>
internal sealed class SimGateway : IAsyncDisposable
{
    private readonly ScriptedNode _node = new();
    private readonly Lock _gate = new();
    private readonly SimClock _trueClock;
    private readonly SimWorld _world;
    private int _clients;

    /// <summary>Starts a cluster of three nodes.</summary>
    public SimGateway()
        : this(new SimCluster(seed: 1, 3, 16, SimCluster.SmallOptions).Led())
    {
    }

    public SimGateway(SimCluster cluster)
    {
        _world = cluster.World;
        _trueClock = new SimClock(cluster.World);
        var authors = new Dictionary<object, Author>();
        _node.OnRequest(FrameType.Hello, request => Locked(() =>
        {
            authors[request.Connection] = Author with { WriteOrigin = Hello.Decode(request.Body).WriteOrigin };
            return ScriptedReply.Of(FrameType.HelloAck, new HelloAck
            {
                Node = 1,
                ClusterId = cluster.Topology.ClusterId,
                Features = Features.KnowsIds,
                TimeMs = cluster[1].TimeMs,
            }.Encode);
        }));
        _node.On(FrameType.Topology, body => Served(() =>
        {
            var topology = TopologyReply.Decode(Forward(FrameType.Topology, body).Body);
            var members = topology.Members.Select(member => member with { Address = _node.Address }).ToList();
            return ScriptedReply.Of(FrameType.TopologyReply, (topology with { Members = members }).Encode);
        }));
        var forwarded = Enum.GetValues<FrameType>()
            .Where(type => type != FrameType.Topology && RequestTypes.Find(type)?.Server == RequestServer.Coordinator);
        foreach (var type in forwarded)
            _node.OnRequest(type, request => Served(() => Forward(type, request.Body, authors[request.Connection])));

        ScriptedReply Forward(FrameType type, byte[] body, Author? author = null)
        {
            BeforeRequest?.Invoke(type);
            if (type == FrameType.Write) LastStamp = author?.Stamp ?? LastStamp;
            if (type == FrameType.Write) Interfere();
            if (type == FrameType.Write && BeforeWrite?.Invoke() is { } refusal) return refusal;
            var reply = cluster.Await(cluster.Send(1, type, body, author: author));
            if (type == FrameType.Write && AfterWrite?.Invoke() is { } instead) return instead;
            return new ScriptedReply(reply.Type, reply.Body);
        }
    }

    /// <summary>The endpoint for other clients.</summary>
    public string Address
    {
        get
        {
            Locked(() => _clients++);
            return _node.Address;
        }
    }

    /// <summary>Who runs kvctl.</summary>
    public Author Author { get; set; } = new(AuthorKind.RemoteOperator, "admin", "kvctl");

    /// <summary>The stamp of the last write that had one.</summary>
    public ChangeStamp? LastStamp { get; set; }

    /// <summary>What the user types after a question.</summary>
    public string Answer { get; set; } = "yes";

    /// <summary>If set, standard input is a pipe with this text.</summary>
    public string? Piped { get; set; }

    /// <summary>The environment of kvctl.</summary>
    public Dictionary<string, string> Variables { get; } = [];

    /// <summary>The right time, whatever the nodes' clocks say. The host of kvctl has it, too.</summary>
    public long NowMs => _trueClock.WallMs;

    /// <summary>Runs once: while kvctl waits for an answer, or before its first write.</summary>
    public Action? Meanwhile { get; set; }

    /// <summary>Runs before each request of kvctl. No other request advances the time in between.</summary>
    public Action<FrameType>? BeforeRequest { get; set; }

    /// <summary>Runs before each write of kvctl, and may answer in the place of the cluster.</summary>
    public Func<ScriptedReply?>? BeforeWrite { get; set; }

    /// <summary>Runs after each write of kvctl, and may replace the cluster's reply.</summary>
    public Func<ScriptedReply?>? AfterWrite { get; set; }

    public void Advance(long milliseconds)
    {
        lock (_gate) _world.RunFor(milliseconds * 1_000_000);
    }

    public Task<CtlRun> RunAsync(params string[] words) => RunAsync(isTerminal: false, words);

    /// <param name="isTerminal">Whether a user sits there, and gives the <see cref="Answer"/>.</param>
    public async Task<CtlRun> RunAsync(bool isTerminal, params string[] words)
    {
        using var output = new MemoryStream();
        var error = new StringWriter { NewLine = "\n" };
        var streams = new CtlStreams
        {
            Out = output,
            Error = error,
            OpenInput = () => Locked(() =>
            {
                Interfere();
                return PipeReader.Create(new MemoryStream(Encoding.UTF8.GetBytes(Piped ?? $"{Answer}\n"))).AsStream();
            }),
            InIsTerminal = isTerminal && Piped is null,
            OutIsTerminal = isTerminal,
            ErrorIsTerminal = isTerminal,
            Environment = name => Variables.GetValueOrDefault(name),
            Time = new SimTime(this),
        };
        Locked(() => _clients++);
        var code = await CtlMain.RunAsync([.. words, "--endpoints", _node.Address, "--timeout", "60s"], streams, default);
        Locked(() => _clients--);
        return new CtlRun(code, output.ToArray(), error.ToString());
    }

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    private void Interfere()
    {
        (var action, Meanwhile) = (Meanwhile, null);
        action?.Invoke();
    }

    /// <summary>A request that outlives its kvctl must not run the world, which the test then steps itself.</summary>
    private ScriptedReply Served(Func<ScriptedReply> serve) =>
        Locked(() => _clients > 0 ? serve() : ScriptedReply.Close);

    private T Locked<T>(Func<T> work)
    {
        lock (_gate) return work();
    }

    private sealed class SimTime(SimGateway gateway) : TimeProvider
    {
        public override TimeZoneInfo LocalTimeZone => TimeZoneInfo.Utc;

        public override DateTimeOffset GetUtcNow() => DateTimeOffset.FromUnixTimeMilliseconds(gateway.NowMs);
    }
}
