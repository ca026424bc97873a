using System.IO.Pipelines;
using KvStore.Protocol.Links;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>Collects what Kestrel writes, and sends it with one call at each flush. It holds no buffer between two responses.</summary>
internal sealed class LinkWriter(ILink link) : PipeWriter
{
    private const int MaxCorkedBytes = 32 << 10;

    private FrameBuffer? _buffer;

    /// <summary>While this is set, responses share a send. Whatever may wait must call <see cref="UncorkAsync"/> first.</summary>
    public bool IsCorked { get; set; }

    public ValueTask<FlushResult> UncorkAsync()
    {
        if (!IsCorked) return default;
        IsCorked = false;
        return FlushAsync();
    }

    public override Memory<byte> GetMemory(int sizeHint = 0) => (_buffer ??= new FrameBuffer()).GetMemory(sizeHint);

    public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    public override void Advance(int bytes) => _buffer?.Advance(bytes);

    public override async ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        if (_buffer is not { Length: > 0 } sending || (IsCorked && sending.Length < MaxCorkedBytes)) return default;
        _buffer = null;
        using (sending) return new FlushResult(isCanceled: false, isCompleted: !await link.SendAsync(sending.WrittenMemory));
    }

    public override void CancelPendingFlush()
    {
        // Only closing the link ends a flush early.
    }

    public override void Complete(Exception? exception = null)
    {
        // The connection closes the link.
    }
}
