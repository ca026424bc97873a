using System.Buffers;
using System.Runtime.CompilerServices;
using System.Threading.Tasks.Sources;

namespace KvStore.Protocol.Links;

/// <summary>
/// Adapts a link to the stream that <see cref="System.Net.Security.SslStream"/> needs: one reader and one writer at a time, and no blocking calls.
/// The handshake reads from the link. After it, reads take only what <see cref="Offer"/> has given.
/// </summary>
/// <param name="link">The underlying link.</param>
/// <param name="switchThread">
/// Moves the work of a handshake to another thread. A handshake takes a millisecond or more, and the thread of the link serves other links, too.
/// </param>
internal sealed class LinkStream(ILink link, Func<Task> switchThread) : Stream, IValueTaskSource<int>
{
    private bool _isHandshaking = true;
    private ReadOnlySequence<byte> _offer;

    /// <summary>The buffer of the read that waits for an offer.</summary>
    private Memory<byte>? _waiting;
    private ManualResetValueTaskSourceCore<int> _wait;

    /// <summary>Whether bytes of the last offer are unread.</summary>
    public bool HasOffer => !_offer.IsEmpty;

    /// <summary>Whether a read waits for an offer.</summary>
    public bool IsWaiting => _waiting is not null;

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    public void EndHandshake() => _isHandshaking = false;

    /// <summary>Gives received bytes to the next reads. A waiting read continues within this call.</summary>
    public void Offer(in ReadOnlySequence<byte> bytes)
    {
        _offer = bytes;
        if (!HasOffer || _waiting is not { } buffer) return;
        _waiting = null;
        _wait.SetResult(TakeOffer(buffer.Span));
    }

    /// <param name="buffer">If it is empty, this waits until something is there.</param>
    /// <param name="cancellationToken">Ends the waiting of a handshake.</param>
    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (_isHandshaking) return ReadHandshakeAsync(buffer, cancellationToken);
        if (HasOffer) return new ValueTask<int>(TakeOffer(buffer.Span));
        _waiting = buffer;
        _wait.Reset();
        return new ValueTask<int>(this, _wait.Version);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (!await link.SendAsync(buffer).ConfigureAwait(false)) throw new IOException("the other side accepts no more data");
    }

    public override Task FlushAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public override void Flush()
    {
        // Whatever is written leaves at once.
    }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    int IValueTaskSource<int>.GetResult(short token) => _wait.GetResult(token);

    ValueTaskSourceStatus IValueTaskSource<int>.GetStatus(short token) => _wait.GetStatus(token);

    void IValueTaskSource<int>.OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _wait.OnCompleted(continuation, state, token, flags);

    private int TakeOffer(Span<byte> buffer)
    {
        if (buffer.IsEmpty) return 0;
        var bytes = (int)Math.Min(buffer.Length, _offer.Length);
        _offer.Slice(0, bytes).CopyTo(buffer);
        _offer = bytes == _offer.Length ? default : _offer.Slice(bytes);
        return bytes;
    }

    /// <returns>0 at the end, also if the owner of the link has cancelled the read.</returns>
    private async ValueTask<int> ReadHandshakeAsync(Memory<byte> buffer, CancellationToken cancellation)
    {
        var read = await link.Input.ReadAsync(cancellation).ConfigureAwait(false);
        var bytes = (int)Math.Min(buffer.Length, read.Buffer.Length);
        read.Buffer.Slice(0, bytes).CopyTo(buffer.Span);
        link.Input.AdvanceTo(read.Buffer.GetPosition(bytes));
        if (bytes > 0) await switchThread().WaitAsync(cancellation).ConfigureAwait(false);
        return bytes;
    }
}
