using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>
/// Reports the end of the input only when Kestrel has examined all bytes before it. Kestrel takes a body for truncated if the end comes with it, so a client
/// that closes its sending half at once would lose a complete request.
/// </summary>
internal sealed class LinkReader(PipeReader input, LinkWriter output) : PipeReader
{
    private ReadOnlySequence<byte> _buffer;

    /// <summary>The bytes that were examined, but not consumed.</summary>
    private long _examined;

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        if (output.IsCorked && TryRead(out var buffered)) return buffered;
        await output.UncorkAsync();
        return Shown(await input.ReadAsync(cancellationToken));
    }

    public override bool TryRead(out ReadResult result)
    {
        if (!input.TryRead(out result)) return false;
        result = Shown(result);
        return true;
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        _examined = _buffer.IsEmpty ? 0 : _buffer.Slice(consumed, examined).Length;
        _buffer = default;
        input.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead() => input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => input.Complete(exception);

    private ReadResult Shown(in ReadResult read)
    {
        _buffer = read.Buffer;
        return new ReadResult(read.Buffer, read.IsCanceled, read.IsCompleted && read.Buffer.Length <= _examined);
    }
}
