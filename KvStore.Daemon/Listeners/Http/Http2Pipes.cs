using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>Keeps a flood of HTTP/2 calls cheap. It reads and changes no frame.</summary>
/// <remarks>
/// Kestrel flushes after each response, and a send costs more CPU time than a refusal. So the output passes a pipe,
/// where responses that are ready together share a send. Kestrel also queues each call for the thread pool as fast as
/// it can parse. So the input takes turns with those calls, and an excess waits in the socket, as bytes. Kestrel's
/// limit of streams is fixed, so a lower one takes a frame from this class. That relies on Kestrel to flush only whole
/// frames and header blocks, and to accept a surplus acknowledgement of settings.
/// </remarks>
internal sealed class Http2Pipes : IDuplexPipe
{
    /// <summary>The time that a client has to take the last frames.</summary>
    private static readonly TimeSpan s_closeTimeout = TimeSpan.FromSeconds(1);

    private readonly Pipe _output = new(new(useSynchronizationContext: false));
    private readonly Task _sending;

    public Http2Pipes(ClientConnection connection)
    {
        Input = new PacedReader(connection.Http.Input, connection);
        _sending = SendAsync(connection.Http.Output, connection);
    }

    public PipeReader Input { get; }

    public PipeWriter Output => _output.Writer;

    /// <summary>Sends a changed limit of streams, even if Kestrel has no output. Any thread.</summary>
    public void AnnounceLimit() => _output.Reader.CancelPendingRead();

    /// <summary>Sends the rest of the output when Kestrel is done. The caller then closes the link.</summary>
    public async Task CompleteAsync()
    {
        await Output.CompleteAsync();
        await _sending.WaitAsync(s_closeTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>A SETTINGS frame with SETTINGS_MAX_CONCURRENT_STREAMS (RFC 9113, section 6.5).</summary>
    private static byte[] FrameOfLimit(int streams)
    {
        byte[] frame = [0, 0, 6, 4, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 0];
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(^4), streams);
        return frame;
    }

    private async Task SendAsync(PipeWriter link, ClientConnection connection)
    {
        try
        {
            while (true)
            {
                var read = await _output.Reader.ReadAsync();
                if (connection.TakeNewStreamLimit() is { } streams) link.Write(FrameOfLimit(streams));
                foreach (var segment in read.Buffer) link.Write(segment.Span);
                _output.Reader.AdvanceTo(read.Buffer.End);
                if ((await link.FlushAsync()).IsCompleted || read.IsCompleted) return;
            }
        }
        finally
        {
            await _output.Reader.CompleteAsync();
        }
    }

    private sealed class PacedReader(PipeReader input, ClientConnection connection) : PipeReader
    {
        /// <summary>About 200 small calls. The largest frame, of 16 KiB, must fit.</summary>
        private const int TurnBytes = 32 << 10;

        private const int MaxQueuedCalls = 64;

        [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
        public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
        {
            if (ThreadPool.PendingWorkItemCount > MaxQueuedCalls) await Task.Yield();
            connection.OnRead();
            var read = await input.ReadAsync(cancellationToken);
            if (read.Buffer.Length <= TurnBytes) return read;
            return new ReadResult(read.Buffer.Slice(0, TurnBytes), read.IsCanceled, isCompleted: false);
        }

        public override bool TryRead(out ReadResult result) => input.TryRead(out result);

        public override void AdvanceTo(SequencePosition consumed) => input.AdvanceTo(consumed);

        public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) =>
            input.AdvanceTo(consumed, examined);

        public override void CancelPendingRead() => input.CancelPendingRead();

        public override void Complete(Exception? exception = null) => input.Complete(exception);
    }
}
