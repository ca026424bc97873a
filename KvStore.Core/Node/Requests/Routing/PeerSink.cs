using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Routing;

/// <summary>Carries an answer back to the node that forwarded the request of a client.</summary>
internal sealed class PeerSink(NodeContext node, NodeId peer, ClientAddress client) : IReplySink
{
    public int CapacityBytes => node.Fragments.CapacityFor(peer, client);

    public bool HasBulkLane => node.Transport.IsUp(peer, PeerLane.Bulk);

    public bool TryKeep(int bytes) => node.ForwardedMemory.TryTake(client.Host, bytes);

    public void Forget(int bytes) => node.ForwardedMemory.Return(client.Host, bytes);

    /// <summary>
    /// Replies to reads may be large and many, and queue behind those of the same client. A small reply to a write takes
    /// the log lane, so it arrives before the Goodbye. A large one takes the bulk lane, and may arrive after it.
    /// </summary>
    public void Reply(ulong requestId, in Answer answer)
    {
        var buffer = SpareBuffers.Rent();
        ForwardCodec.WriteReply(buffer, answer.Type, answer.Body);

        // The answer to a write must not become a refusal, because the write may have an effect. Only a broken connection can stop it.
        var refusal = KvError.None;
        var isLost = false;
        if (answer.Type.IsReadReply())
            refusal = node.Fragments.Send(peer, PeerFrame.ForwardReply, requestId, buffer, client);
        else
            isLost = !node.Fragments.TrySend(peer, PeerFrame.ForwardReply, requestId, buffer);
        SpareBuffers.Return(buffer);
        if (refusal != KvError.None) Refuse(requestId, refusal);
        if (isLost && RequestTypes.AnsweredBy(answer.Type) is { HasLargeReply: true }) ReportLoss(requestId);
    }

    /// <summary>The log lane may still work, and the peer would otherwise wait until the deadline.</summary>
    private void ReportLoss(ulong requestId) => ((IReplySink)this).Reply(
        requestId, Failure.NoVerdict(KvError.Unavailable, "the primary could not send its large reply", true, null));

    private void Refuse(ulong requestId, KvError code)
    {
        var reason = code switch
        {
            KvError.TooLarge => "the answer is larger than a frame may be",
            KvError.Overloaded => "too many large answers wait for the connection between two nodes",
            _ => "the connection for large answers between two nodes is down",
        };
        node.NoteRefusal(code, reason);
        ((IReplySink)this).Reply(requestId, ErrorReply.Refusal(code, reason, isWrite: false));
    }
}
