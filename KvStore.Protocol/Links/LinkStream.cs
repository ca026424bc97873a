using System.Buffers;
using System.Runtime.CompilerServices;

namespace KvStore.Protocol.Links;

/// <summary>
/// Adapts a link to the stream that <see cref="System.Net.Security.SslStream"/> needs: one reader and one writer at a time, and no blocking calls.
/// </summary>
/// <param name="link">The underlying link.</param>
/// <param name="switchThread">
/// Moves the work of a handshake to another thread. A handshake takes a millisecond or more, and the thread of the link serves other links, too.
/// </param>
internal sealed class LinkStream(ILink link, Func<Task> switchThread) : Stream
{
    private const int Idle = 0;
    private const int Decrypting = 1;
    private const int Closed = 2;

    private bool _isHandshaking = true;

    /// <summary>
    /// SslStream locks its OpenSSL object for reads and writes, but not for a shutdown. So the reader marks the times in which it may be inside OpenSSL.
    /// </summary>
    private int _reader;

    public void EndHandshake() => _isHandshaking = false;

    /// <summary>False after <see cref="TryStopReader"/>.</summary>
    public bool TryBeginDecrypting() => Interlocked.CompareExchange(ref _reader, Decrypting, Idle) != Closed;

    public void EndDecrypting() => Interlocked.CompareExchange(ref _reader, Idle, Decrypting);

    /// <summary>Nothing more is read. True if the reader is outside OpenSSL, and will stay there.</summary>
    public bool TryStopReader() => Interlocked.Exchange(ref _reader, Closed) == Idle;

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <returns>0 at the end, also if the owner of the link has cancelled the read.</returns>
    /// <param name="buffer">If it is empty, this waits until something is there.</param>
    /// <param name="cancellationToken">Ends the waiting.</param>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        EndDecrypting();
        var read = await link.Input.ReadAsync(cancellationToken).ConfigureAwait(false);
        if (!TryBeginDecrypting())
        {
            link.Input.AdvanceTo(read.Buffer.End);
            throw new IOException("the connection was closed");
        }

        var bytes = (int)Math.Min(buffer.Length, read.Buffer.Length);
        read.Buffer.Slice(0, bytes).CopyTo(buffer.Span);
        link.Input.AdvanceTo(read.Buffer.GetPosition(bytes));
        if (_isHandshaking && bytes > 0) await switchThread().WaitAsync(cancellationToken).ConfigureAwait(false);
        return bytes;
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
}
