using System.Buffers;
using System.IO.Pipelines;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>Keeps an HTTP/2 connection efficient when it has thousands of calls.</summary>
/// <remarks>
/// The input passes a <see cref="Http2Backlog"/>. The output passes a pipe, so that responses that are ready together
/// share a send. Kestrel flushes after each one, and a send costs more CPU time than a refusal.
/// </remarks>
internal sealed class Http2Transport : IDuplexPipe
{
    /// <summary>Beyond this, all frames go to Kestrel, and the limits of calls apply.</summary>
    private const long MaxBacklogBytes = 4 << 20;

    /// <summary>The time that a client has to take the last frames.</summary>
    private static readonly TimeSpan s_closeTimeout = TimeSpan.FromSeconds(1);

    /// <summary>How often a paused backlog looks for room. The writes that wait for admission last much longer.</summary>
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(5);

    private readonly Pipe _input = new(new(readerScheduler: PipeScheduler.Inline, useSynchronizationContext: false));
    private readonly Pipe _output = new(new(useSynchronizationContext: false));
    private readonly ClientConnection _client;
    private readonly Task _sending;

    public Http2Transport(ClientConnection client)
    {
        _client = client;
        _sending = SendAsync(client.Http.Output);
        Receiving = ReceiveAsync(client.Http.Input);
    }

    public PipeReader Input => _input.Reader;

    public PipeWriter Output => _output.Writer;

    public Http2Backlog Backlog { get; } = new();

    /// <summary>Completes when the link's input has ended.</summary>
    public Task Receiving { get; }

    private static long NowNs => Environment.TickCount64 * 1_000_000;

    /// <summary>Sends the rest of the output when Kestrel is done. The caller then closes the link.</summary>
    public async Task CompleteAsync()
    {
        await Input.CompleteAsync();
        await Output.CompleteAsync();
        await _sending.WaitAsync(s_closeTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task ReceiveAsync(PipeReader link)
    {
        using var memory = new ClientMemory.Buffered(_client.Memory);
        try
        {
            while (true)
            {
                var reading = link.ReadAsync().AsTask();
                while (Backlog.HasReady && !reading.IsCompleted)
                {
                    if (Backlog.IsPaused) await Task.WhenAny(reading, Task.Delay(s_pause));
                    if (!await ReleaseAsync(memory)) break;
                }

                var read = await reading;
                link.AdvanceTo(Backlog.Add(read.Buffer, NowNs), read.Buffer.End);
                if (read.IsCompleted || read.IsCanceled || !await ReleaseAsync(memory)) return;
            }
        }
        finally
        {
            // Kestrel aborts all calls at the end of its input, so the waiting ones need not begin.
            await _input.Writer.CompleteAsync();
        }
    }

    /// <summary>Returns false if Kestrel is done.</summary>
    private async ValueTask<bool> ReleaseAsync(ClientMemory.Buffered memory)
    {
        Backlog.ReleaseRound(_input.Writer, NowNs, _client.NeedsBackpressure);
        if (!_client.HasSlot || Backlog.Bytes > MaxBacklogBytes || !memory.TrySet(Backlog.Bytes))
        {
            Backlog.ReleaseAll(_input.Writer);
            memory.TrySet(0);
        }

        if (Backlog.Refusals.HasOutput) _output.Reader.CancelPendingRead();
        var flush = await _input.Writer.FlushAsync();

        // The next round queues behind the work that this one has put into the thread pool.
        if (Backlog.HasReady) await Task.Yield();
        return !flush.IsCompleted;
    }

    private async Task SendAsync(PipeWriter link)
    {
        try
        {
            while (true)
            {
                var read = await _output.Reader.ReadAsync();
                foreach (var segment in read.Buffer) link.Write(segment.Span);
                _output.Reader.AdvanceTo(read.Buffer.End);

                // Kestrel flushes only whole frames and whole header blocks, so other frames fit in here.
                if (!read.IsCompleted) Backlog.Refusals.TakeOutput(link);
                if ((await link.FlushAsync()).IsCompleted || read.IsCompleted) return;
            }
        }
        finally
        {
            await _output.Reader.CompleteAsync();
        }
    }
}
