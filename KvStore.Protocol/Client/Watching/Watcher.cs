using System.Runtime.CompilerServices;
using System.Threading.Channels;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client.Watching;

/// <summary>Runs a <see cref="WatchState"/> over a <see cref="IPollTransport"/>.</summary>
internal static class Watcher
{
    /// <summary>The end of a poll. Without a poll, only time has passed.</summary>
    private readonly record struct Input(
        ChangesRequest? Poll, ChangesReply? Reply = null, long ArrivedMs = 0, KvException? Failure = null);

    public static async IAsyncEnumerable<WatchUpdate> RunAsync(
        IPollTransport transport, byte[] prefix, WatchOptions options, [EnumeratorCancellation] CancellationToken cancellation)
    {
        var primaries = await transport.PrimariesAsync(options.Timeout, cancellation).ConfigureAwait(false);
        var state = new WatchState(prefix, options, primaries, RandomId.Next(), Deadline.NowMs);
        var inputs = Channel.CreateUnbounded<Input>(new UnboundedChannelOptions { SingleReader = true, AllowSynchronousContinuations = true });
        using var timer = new Timer(_ => inputs.Writer.TryWrite(default));
        try
        {
            while (true)
            {
                cancellation.ThrowIfCancellationRequested();
                if (transport.IsClosed) throw new KvException(KvError.ConnectionLost, "the client was closed") { Retryable = false };
                while (inputs.Reader.TryRead(out var input))
                {
                    if (input.Reply is { } reply) state.OnReply(input.Poll!, reply, input.ArrivedMs, Deadline.NowMs);
                    else if (input.Failure is { } failure) state.OnFailure(input.Poll!, failure, Deadline.NowMs);
                }

                var nowMs = Deadline.NowMs;
                if (state.TakeUpdate(nowMs) is { } update)
                {
                    yield return update;
                    continue;
                }

                foreach (var poll in state.TakePolls(nowMs)) _ = SendAsync(transport, poll, inputs.Writer);
                if (state.NextDueMs(nowMs) is var dueMs and < long.MaxValue) timer.Change(Math.Clamp(dueMs - nowMs, 1, int.MaxValue), Timeout.Infinite);
                await inputs.Reader.WaitToReadAsync(cancellation).ConfigureAwait(false);
            }
        }
        finally
        {
            foreach (var poll in transport.IsClosed ? [] : state.Close()) _ = SendAsync(transport, poll, inputs.Writer);
        }
    }

    private static async Task SendAsync(IPollTransport transport, ChangesRequest poll, ChannelWriter<Input> inputs)
    {
        Input input;
        try
        {
            input = new Input(poll, await transport.PollAsync(poll).ConfigureAwait(false), Deadline.NowMs);
        }
        catch (KvException failure)
        {
            input = new Input(poll, Failure: failure);
        }

        inputs.TryWrite(input);
    }
}
