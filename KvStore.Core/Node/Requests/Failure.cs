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
    public const string DiskIsBusy = "too many reads wait for the disk";
    public const string DiskWasLate = "too many reads wait for the disk: this one was not begun in time";
    public const string AnswersWait = "too many large answers wait to be read: read them as they come, or ask for fewer at a time";
    public const string ReplyIsFull = "its value does not fit into this reply: ask for the key alone";
    public const string ClientHasLeft = "the client has left";
    public const string TooMuchWaits = "unanswered requests and unread answers take too much of this node's memory";

    /// <summary><see cref="ErrorReply.Refusal"/> with what the node knows.</summary>
    public static ErrorReply Refusal(
        KvError code, string message, bool isWrite, PartitionId? partition, IReadOnlyList<MissingNode>? missing = null, NodeId leader = default) =>
        ErrorReply.Refusal(code, message, isWrite) with { Partition = partition?.Value, Leader = leader.Value, Missing = missing ?? [] };

    /// <summary>An error after which a write may be in effect, or come to be.</summary>
    public static ErrorReply NoVerdict(KvError code, string message, bool isWrite, PartitionId? partition) => new()
    {
        Code = code,
        Message = message,
        Outcome = isWrite ? Outcome.Unknown : Outcome.None,
        Retryable = !isWrite,
        Partition = partition?.Value,
    };

    public static RequestFault Of(WireException malformed) => new(KvError.InvalidRequest, malformed.Message, malformed.Operation);

    /// <summary>
    /// What a request ran into. Whatever that is ends the request and nothing else: the threads that requests run on serve all others, too, and
    /// some of them end the process with an exception. Everything but damage on the disk is a bug, and is logged.
    /// </summary>
    /// <param name="cause">It.</param>
    /// <param name="log">Of the node.</param>
    /// <param name="trace">The client's name for the request, if it gave one: by that its author finds it.</param>
    public static RequestFault Of(Exception cause, INodeLog log, in TraceContext trace = default)
    {
        if (cause is not (CorruptionException or DiskException or NewerReleaseException or DivergenceException or ReplicaGoneException or TopologyException { IsOfNewerRelease: true }))
            log.Warn($"a request{(trace.IsNone ? "" : $" of trace {trace.TraceId:x32}")} failed because of a bug in kvd: {cause}");
        return new RequestFault(cause is ReplicaGoneException ? KvError.Unavailable : KvError.Internal, cause.Message);
    }
}
