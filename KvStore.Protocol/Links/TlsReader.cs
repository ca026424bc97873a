using System.Diagnostics.CodeAnalysis;
using System.IO.Pipelines;
using System.Net.Security;
using System.Runtime.CompilerServices;

namespace KvStore.Protocol.Links;

/// <summary>
/// The input of a <see cref="TlsLink"/>. It waits for the link below, and then decrypts what has come, on the reader's thread and without an await.
/// </summary>
internal sealed class TlsReader : PipeReader
{
    private const int MaxArrayBytes = 32 << 10;

    private readonly PipeReader _below;
    private readonly LinkStream _stream;
    private readonly SslStream _tls;

    /// <summary>Guards the fields below, and is held whenever this reader is inside <see cref="_tls"/>.</summary>
    private readonly Lock _gate = new();
    private readonly ReceiveBuffer _buffer = new();

    /// <summary>A read that waits for the next offer, because the last one held no data: only a part of a record, a session ticket or a key update.</summary>
    private ValueTaskAwaiter<int>? _unfinished;

    /// <param name="below">The input of the underlying link.</param>
    /// <param name="stream">The stream under <paramref name="tls"/>.</param>
    /// <param name="tls">Its handshake has ended.</param>
    public TlsReader(PipeReader below, LinkStream stream, SslStream tls)
    {
        (_below, _stream, _tls) = (below, stream, tls);

        // The handshake may have taken the first records.
        Decrypt(default);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        ReadResult result;
        while (!TryReadDecrypted(out result)) Take(await _below.ReadAsync(cancellationToken).ConfigureAwait(false));
        return result;
    }

    public override bool TryRead(out ReadResult result)
    {
        if (TryReadDecrypted(out result)) return true;
        if (_below.TryRead(out var records)) Take(records);
        return TryReadDecrypted(out result);
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        lock (_gate) _buffer.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead()
    {
        lock (_gate) _buffer.Cancel();
        _below.CancelPendingRead();
    }

    public override void Complete(Exception? exception = null)
    {
        lock (_gate) _buffer.Complete();
        _below.Complete(exception);
    }

    /// <summary>Decrypts nothing more. SslStream locks its OpenSSL object for reads and writes, but not for a shutdown, so this must come before one.</summary>
    public void Stop()
    {
        lock (_gate) _buffer.End();
    }

    private bool TryReadDecrypted(out ReadResult result)
    {
        lock (_gate) return _buffer.TryRead(out result);
    }

    private void Take(in ReadResult records)
    {
        lock (_gate)
        {
            if (!_buffer.HasEnded) Decrypt(records);
            if (records.IsCompleted) _buffer.End();
        }

        _below.AdvanceTo(records.Buffer.End);
    }

    private void Decrypt(in ReadResult records)
    {
        try
        {
            _stream.Offer(records.Buffer);
            var arrayBytes = (int)Math.Min(records.Buffer.Length, MaxArrayBytes);
            while (HasData())
            {
                var space = _buffer.GetSpan(arrayBytes);
                var bytes = _tls.Read(space);
                _buffer.Commit(bytes);
                if (bytes == 0) _buffer.End();

                // SslStream decrypts all whole records that it holds, as long as there is space.
                if (bytes == 0 || (bytes < space.Length && !_stream.HasOffer)) break;
            }
        }
        catch (Exception failure) when (failure is IOException or InvalidOperationException)
        {
            _buffer.End(failure);
        }
    }

    /// <summary>Whether a read of <see cref="_tls"/> returns at once. An empty read finds that out, and holds no buffer if it has to wait.</summary>
    [SuppressMessage("Reliability", "CA2012", Justification = "The result is taken once, when the read has completed.")]
    private bool HasData()
    {
        var read = _unfinished ?? _tls.ReadAsync(Memory<byte>.Empty).GetAwaiter();
        _unfinished = read.IsCompleted ? null : read;
        if (_unfinished is not null) return _stream.IsWaiting ? false : throw new InvalidOperationException("SslStream reads on another thread");
        read.GetResult();
        return true;
    }
}
