using System.Collections.Concurrent;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Ring;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Audit;
using KvStore.Daemon.Peers;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Ring;
using KvStore.Tests.Simulation;

namespace KvStore.Tests.Daemon.Listeners;

/// <summary>A node behind the listeners that only collects what it is given. The test replies.</summary>
internal sealed class StubHost : IListenerHost
{
    public ClientActivity Activity { get; } = new(new SystemClock());

    public AuditLog Audit { get; } = new(new AuditedPrefixes([]), "n1", new SystemClock(), _ => false);

    private readonly byte[] _clusterSecret;

    public StubHost()
    {
        using var key = TlsKey.Draw();
        _clusterSecret = key.Secret();
    }

    public ConcurrentQueue<(FrameType Type, byte[] Body, RequestContext Context)> Requests { get; } = new();

    /// <summary>If it is set, it gets the requests instead of <see cref="Requests"/>.</summary>
    public Action<FrameType, byte[], RequestContext>? Serve { get; set; }

    /// <summary>The reasons of all refusals and overloads.</summary>
    public ConcurrentQueue<string> Notes { get; } = new();

    public ClusterFile? Cluster { get; private set; }

    public ulong TopologyVersion => 0;

    public ulong TimeMs { get; set; }

    public ulong TokenTimeMs => TimeMs;

    public RecentTokens RecentTokens { get; } = new(new SimClock(new SimWorld(seed: 1)));

    public ExpiryMonitor Expiries { get; } = new();

    public IReadOnlyList<TlsKey> Keys => Cluster?.Keys ?? (field ??= [TlsKey.Of(_clusterSecret)]);

    public PeerLinks? Links => null;

    public (KvError Code, string Message) WhyNot => (KvError.Starting, "starting");

    /// <summary>Makes it a member of a secured cluster with exactly these tokens.</summary>
    public StubHost Secure(params AccessToken[] tokens)
    {
        var first = Topology.Form(1, 16, Clusters.Of(3), isSecured: true);
        Cluster = new ClusterFile(first.Next(first.Members, tokens: [.. tokens]), _clusterSecret);
        return this;
    }

    /// <summary>Makes it a member of an open cluster.</summary>
    public StubHost Open()
    {
        Cluster = new ClusterFile(Topology.Form(1, 16, Clusters.Of(3), isSecured: false), _clusterSecret);
        return this;
    }

    /// <summary>Call it after <see cref="Secure"/>.</summary>
    public HelloAck Introduce() => new() { Node = 1, ClusterId = 1 };

    public void Handle(in RequestFrame request)
    {
        if (Serve is { } serve) serve(request.Type, request.Body.ToArray(), request.Context);
        else Requests.Enqueue((request.Type, request.Body.ToArray(), request.Context));
    }

    public string Name => "n1";

    public bool AwaitsTokens { get; set; }

    public bool AwaitsPrimaries { get; set; }

    public bool MayHaveStaleTokens { get; set; }

    public Core.Primitives.NodeId Self => new(1);

    public string EtcdListenOf(Core.Primitives.NodeId member) => "";

    public void NoteOverload(string reason) => Notes.Enqueue(reason);

    public Func<long> MeasureBaseWrite { get; set; } = () => 0;

    public long BaseWriteNs => MeasureBaseWrite();

    public string NoteOverload(OverloadCause cause, RequestKind kind, string? message = null)
    {
        Notes.Enqueue(cause.Name);
        return cause.MessageOn("n1");
    }

    public void NoteRefusal(string origin, string reason) => Notes.Enqueue(reason);

    public void CountFrameReceived()
    {
    }

    public void CountFrameSent()
    {
    }
}
