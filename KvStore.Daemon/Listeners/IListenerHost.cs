using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Daemon.Listeners.Audit;
using KvStore.Daemon.Peers;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// All that a listener sees of the node. <see cref="Handle"/> is the only way to serve a request, and authorizes it.
/// The etcd listener authorizes its calls itself, and passes them on under its own identity. Any thread may call it.
/// </summary>
internal interface IListenerHost
{
    /// <summary>Null until the node is a member of a cluster.</summary>
    ClusterFile? Cluster { get; }

    string Name { get; }

    /// <summary>None until the node is a member.</summary>
    NodeId Self { get; }

    /// <summary>Whether the cluster was bootstrapped from a secret file, and has not changed since. Clients may have tokens that it is about to get.</summary>
    bool AwaitsTokens { get; }

    /// <summary>Whether this node may have missed a change of the tokens. Its refusal of one is not final then.</summary>
    bool MayHaveStaleTokens { get; }

    /// <summary>
    /// Whether this member has just started, and its partitions lack primaries. It ends a few seconds after the replay
    /// of the log at the latest.
    /// </summary>
    bool AwaitsPrimaries { get; }

    /// <summary>0 while the store is closed.</summary>
    ulong TopologyVersion { get; }

    /// <summary>The later of the cluster time and the logs' time, in milliseconds since the Unix epoch. 0 while the store is closed.</summary>
    ulong TimeMs { get; }

    /// <summary>See <see cref="TokenTime"/>.</summary>
    ulong TokenTimeMs { get; }

    RecentTokens RecentTokens { get; }

    ExpiryMonitor Expiries { get; }

    /// <summary>The keys with which this node answers TLS.</summary>
    IReadOnlyList<TlsKey> Keys { get; }

    /// <summary>Takes the connections of peers. Null while the node takes no part in the cluster.</summary>
    PeerLinks? Links { get; }

    /// <summary>The error that clients and peers get while the store is closed.</summary>
    (KvError Code, string Message) WhyNot { get; }

    /// <summary><see cref="Handle"/> notes the requests of clients here. The listeners note errors and etcd's calls.</summary>
    ClientActivity Activity { get; }

    /// <summary><see cref="Handle"/> reports requests here. A listener reports what it authorizes.</summary>
    AuditLog Audit { get; }

    /// <summary>Returns the <see cref="StatusReply.EtcdListen"/> that a member has last reported since this node's start.</summary>
    /// <returns>Null if this node still expects the report. Empty if the member is down, and has sent none.</returns>
    string? EtcdListenOf(NodeId member);

    /// <summary>This node's side of a client handshake.</summary>
    HelloAck Introduce();

    /// <summary>Checks the request against its <see cref="RequestContext.Principal"/>, then serves it. It gets exactly one reply. Never blocks.</summary>
    void Handle(in RequestFrame request);

    /// <summary>Counts and logs a refusal for lack of a connection slot or of memory.</summary>
    /// <param name="reason">Always the same text for the same cause, because the log counts by it.</param>
    void NoteOverload(string reason);

    /// <inheritdoc cref="Coordinator.NoteRefusal"/>
    string NoteOverload(OverloadCause cause, RequestKind kind, string? message = null);

    /// <summary>How long a write takes if it waits in no queue.</summary>
    long BaseWriteNs { get; }

    /// <summary>Counts and logs a failed authentication or authorization.</summary>
    void NoteRefusal(string origin, string reason);

    void CountFrameReceived();

    void CountFrameSent();
}
