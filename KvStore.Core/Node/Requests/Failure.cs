using KvStore.Core.Io;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests;

/// <summary>Says why a request failed, in the words of the protocol.</summary>
internal static class Failure
{
    public const string IsStopping = "this node is stopping";
    public const string DiskIsBusy = OverloadCause.DiskIsBusy;
    public const string DiskReadTimedOut = "too many reads wait for the disk: this one was not begun in time";
    public const string AnswersWait = OverloadCause.UnreadAnswers;
    public const string ReplyIsFull = "its value does not fit into this reply: ask for the key alone";
    public const string ClientHasLeft = "the client has disconnected";
    public const string ExpiryInHistory = "a key under {etcd} has no time to live, because etcd's watchers would miss its expiry: attach it to a lease";
    public const string TooMuchWaits = OverloadCause.NoMemory;

    /// <summary><see cref="ErrorReply.Refusal"/> with what the node knows.</summary>
    public static ErrorReply Refusal(
        KvError code, string message, bool hasEffect, PartitionId? partition, IReadOnlyList<MissingNode>? missing = null, NodeId leader = default) =>
        ErrorReply.Refusal(code, message, hasEffect) with { Partition = partition?.Value, Leader = leader.Value, Missing = missing ?? [] };

    /// <summary>An error with an unknown outcome: a write may have taken effect, or may still do so.</summary>
    public static ErrorReply NoVerdict(KvError code, string message, bool hasEffect, PartitionId? partition) => new()
    {
        Code = code,
        Message = message,
        Outcome = hasEffect ? Outcome.Unknown : Outcome.None,
        Retryable = !hasEffect,
        Partition = partition?.Value,
    };

    public static RequestFault Of(WireException malformed) => new(KvError.InvalidRequest, malformed.Message, malformed.Operation);

    /// <summary>
    /// Turns an exception into the fault of one request. It must end nothing else, because the threads that run requests serve all others, too, and an
    /// exception on some of them ends the process. Anything but corruption on the disk is a bug, and is logged.
    /// </summary>
    /// <param name="cause">The exception.</param>
    /// <param name="log">The node's log.</param>
    /// <param name="trace">The client's trace id, if it sent one, which the log line includes.</param>
    public static RequestFault Of(Exception cause, INodeLog log, in TraceContext trace = default)
    {
        if (cause is not (CorruptionException or DiskException or NewerReleaseException or DivergenceException or ReplicaGoneException
            or TopologyException { IsOfNewerRelease: true }))
            log.Warn($"a request{(trace.IsNone ? "" : $" of trace {trace.TraceId:x32}")} failed because of a bug in kvd: {cause}");
        return new RequestFault(cause is ReplicaGoneException ? KvError.Unavailable : KvError.Internal, cause.Message);
    }
}
