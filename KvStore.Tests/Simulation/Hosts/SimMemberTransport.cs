using KvStore.Core.Node.Requests;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Tests.Simulation.Hosts;

/// <summary>Carries the requests of one process to other hosts. A cut link swallows requests and replies, and a host that is down refuses them.</summary>
internal sealed class SimMemberTransport(SimCluster cluster, SimProcess caller) : IMemberTransport
{
    private const long LatencyNs = 200_000;

    public Task<HelloAck> ProbeAsync(string address, Hello hello, TimeSpan timeout, Credentials? credentials, CancellationToken stop) =>
        CallAsync<HelloAck>(address, timeout, (target, reply) => reply(() => AckOf(target.Lifecycle)), stop);

    public Task<byte[]> RequestAsync(
        string address, Hello hello, FrameType type, ReadOnlyMemory<byte> body, TimeSpan timeout, Credentials? credentials, CancellationToken stop)
    {
        var bytes = body.ToArray();
        return CallAsync<byte[]>(address, timeout, Serve, stop);

        void Serve(SimProcess target, Action<Func<byte[]>> reply) => target.Handle(type, bytes, new RequestContext
        {
            Sink = new Sink(answer => reply(() => Accept(answer, type, bytes))),
            Id = 1,
            DeadlineNs = target.Host.Clock.BootTimeNs + (timeout.Ticks * TimeSpan.NanosecondsPerTick),
        });
    }

    private static HelloAck AckOf(NodeLifecycle lifecycle) => new()
    {
        Node = lifecycle.Self.Value,
        ClusterId = lifecycle.ClusterId,
        Incarnation = lifecycle.Identity.Incarnation,
        BootId = lifecycle.Identity.Boot,
    };

    private byte[] Accept((FrameType Type, byte[] Body) answer, FrameType type, byte[] request)
    {
        if (answer.Type == FrameType.Error) throw new KvException(ErrorReply.Decode(answer.Body), Outcome.None);

        // With this request a host says that the cluster has all fast writes of a previous member.
        if (type == FrameType.ChangeTopology && ChangeRequest.Decode(request) is ChangeRequest.Forget forget) cluster.HandedOver.Add(forget.Node);
        return answer.Body;
    }

    /// <param name="serve">Runs in the other process. It replies with a function that gives the result to the caller, or throws.</param>
    private async Task<T> CallAsync<T>(string address, TimeSpan timeout, Action<SimProcess, Action<Func<T>>> serve, CancellationToken stop)
    {
        var done = new TaskCompletionSource<Func<T>>();
        var host = cluster.HostAt(address);
        var target = stop.IsCancellationRequested ? null : host?.Process;
        var isConnected = false;
        caller.After(target is null ? LatencyNs : timeout.Ticks * TimeSpan.NanosecondsPerTick, () => done.TrySetResult(Fail));
        if (target is null) return (await done.Task)();

        using var cancellation = stop.Register(() => done.TrySetResult(Fail));
        target.Ended += OnEnded;
        target.After(LatencyNs, () =>
        {
            isConnected = !cluster.IsCut(caller.Host, target.Host);
            if (isConnected) serve(target, Reply);
        });
        var result = await done.Task;
        target.Ended -= OnEnded;
        return result();

        T Fail() => throw new KvException(isConnected ? KvError.ConnectionLost : KvError.Unreachable, $"{address} does not answer");

        void OnEnded() => Reply(Fail);

        void Reply(Func<T> reply)
        {
            if (!cluster.IsCut(caller.Host, host!)) caller.After(LatencyNs, () => done.TrySetResult(reply));
        }
    }

    private sealed class Sink(Action<(FrameType Type, byte[] Body)> answered) : IReplySink
    {
        public void Reply(ulong requestId, in Answer answer) => answered((answer.Type, answer.Body.ToArray()));
    }
}
