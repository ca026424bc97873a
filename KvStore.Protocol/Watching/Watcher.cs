using System.Runtime.CompilerServices;
using System.Threading.Channels;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Watching;

/// <summary>Runs a <see cref="WatchState"/> over the connections of a client.</summary>
internal static class Watcher
{
    /// <summary>The end of a poll. Without a poll, only time has passed.</summary>
    private readonly record struct Input(ChangesRequest? Poll, ChangesReply? Reply = null, KvException? Failure = null);

    public static async IAsyncEnumerable<WatchUpdate> RunAsync(
        KvClient client, byte[] prefix, WatchOptions options, [EnumeratorCancellation] CancellationToken cancellation)
    {
        var topology = await TopologyAsync(client, options.Timeout, cancellation).ConfigureAwait(false);
        var state = new WatchState(prefix, options, topology.Leaders, RandomId.Next(), Deadline.NowMs);
        var inputs = Channel.CreateUnbounded<Input>(new UnboundedChannelOptions { SingleReader = true, AllowSynchronousContinuations = true });
        using var timer = new Timer(_ => inputs.Writer.TryWrite(default));
        try
        {
            while (true)
            {
                cancellation.ThrowIfCancellationRequested();
                if (client.IsDisposed) throw new KvException(KvError.ConnectionLost, "the client was closed") { Retryable = false };
                while (inputs.Reader.TryRead(out var input))
                {
                    if (input.Reply is { } reply) state.OnReply(input.Poll!, reply, Deadline.NowMs);
                    else if (input.Failure is { } failure) state.OnFailure(input.Poll!, failure, Deadline.NowMs);
                }

                var nowMs = Deadline.NowMs;
                if (state.TakeUpdate(nowMs) is { } update)
                {
                    yield return update;
                    continue;
                }

                foreach (var poll in state.TakePolls(nowMs)) _ = SendAsync(client, poll, inputs.Writer);
                if (state.NextDueMs(nowMs) is var dueMs and < long.MaxValue) timer.Change(Math.Clamp(dueMs - nowMs, 1, int.MaxValue), Timeout.Infinite);
                await inputs.Reader.WaitToReadAsync(cancellation).ConfigureAwait(false);
            }
        }
        finally
        {
            foreach (var poll in client.IsDisposed ? [] : state.Close()) _ = SendAsync(client, poll, inputs.Writer);
        }
    }

    /// <summary>Returns a topology in which all members can answer a poll. A watch stores nothing, so it needs no final upgrade.</summary>
    private static async ValueTask<TopologyReply> TopologyAsync(KvClient client, TimeSpan timeout, CancellationToken cancellation)
    {
        if (client.KnownTopology is { Level.Trial: >= FeatureLevel.Coordination } known) return known;
        try
        {
            var topology = await client.FetchTopologyAsync(timeout, cancellation).ConfigureAwait(false);
            if (topology.Level.Trial >= FeatureLevel.Coordination) return topology;
        }
        catch (KvException failure) when (failure.Code == KvError.Cancelled)
        {
            throw new OperationCanceledException(failure.Message, failure, cancellation);
        }

        throw new KvException(KvError.UnsupportedVersion, $"a watch needs kvd {FeatureLevel.Of(FeatureLevel.Coordination).Release} on every node")
        {
            Advice = "upgrade the other nodes: 'kvctl cluster status' shows their versions",
        };
    }

    private static async Task SendAsync(KvClient client, ChangesRequest poll, ChannelWriter<Input> inputs)
    {
        Input input;
        try
        {
            input = new Input(poll, await client.PollAsync(poll).ConfigureAwait(false));
        }
        catch (KvException failure)
        {
            input = new Input(poll, Failure: failure);
        }

        inputs.TryWrite(input);
    }
}
