using KvStore.Core.Io;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Requests.Admin;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>A topology change that this node requests from its own coordinator.</summary>
internal sealed class AwaitedChange : IReplySink
{
    private const long TimeoutNs = 3_000_000_000;

    private readonly TaskCompletionSource<ChangeReply> _reply = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>How long a caller waits for a committed change to reach this node's cluster file.</summary>
    public static TimeSpan ArrivesWithin { get; } = TimeSpan.FromSeconds(5);

    /// <exception cref="KvException">The change is refused, or its outcome is unknown. The request may be repeated.</exception>
    public static Task<ChangeReply> MakeAsync(Coordinator coordinator, ChangeRequest change, IClock clock)
    {
        var awaited = new AwaitedChange();
        coordinator.Submit(new ChangeTopology(change), new RequestContext { Sink = awaited, Id = 0, DeadlineNs = clock.BootTimeNs + TimeoutNs });
        return awaited._reply.Task;
    }

    public void Reply(ulong requestId, in Answer answer)
    {
        if (answer.TryRead(FrameType.ChangeTopologyReply, ChangeReply.Decode, out var reply)) _reply.TrySetResult(reply);
        else _reply.TrySetException(new KvException(answer.Error, answer.Error.Outcome));
    }
}
