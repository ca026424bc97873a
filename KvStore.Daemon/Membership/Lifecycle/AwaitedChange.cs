using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Requests.Admin;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>A change of the topology that this node itself asks for.</summary>
internal sealed class AwaitedChange : IReplySink
{
    private readonly TaskCompletionSource<ChangeReply> _reply = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <param name="deadlineNs">Nanoseconds since boot.</param>
    /// <exception cref="KvException">The change is refused, or its outcome is unknown. It may be asked for again.</exception>
    public static Task<ChangeReply> MakeAsync(Coordinator coordinator, ChangeRequest change, long deadlineNs)
    {
        var awaited = new AwaitedChange();
        coordinator.Submit(new ChangeTopology(change), new RequestContext { Sink = awaited, Id = 0, DeadlineNs = deadlineNs });
        return awaited._reply.Task;
    }

    public void Reply(ulong requestId, in Answer answer)
    {
        if (answer.TryRead(FrameType.ChangeTopologyReply, ChangeReply.Decode, out var reply)) _reply.TrySetResult(reply);
        else _reply.TrySetException(new KvException(answer.Error, answer.Error.Outcome));
    }
}
