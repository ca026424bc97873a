using System.Runtime.InteropServices;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Config;

namespace KvStore.Daemon.Ctl.Framework.Output;

/// <summary>
/// A buffered byte stream onto a file descriptor of this process, by write(2). FileStream writes at an offset of its own, so
/// that two commands which share one redirected output would overwrite each other; the console's stream hides EPIPE, so that
/// a long scan into `head` would run to its end.
/// </summary>
/// <param name="dispensable">Output that cannot be written is dropped, because there is no other stream to report the failure on.</param>
internal sealed partial class DescriptorStream(int descriptor, bool dispensable = false) : Stream
{
    private const int InterruptedError = 4;
    private const int TryAgainError = 11;
    private const int BrokenPipeError = 32;
    private const short WritableEvent = 4;

    private readonly byte[] _buffer = new byte[64 * 1024];
    private readonly FileWriteBack _writeBack = new(descriptor);
    private int _used;
    private string? _failure;

    public override bool CanRead => false;

    public override bool CanSeek => false;

    public override bool CanWrite => true;

    public override long Length => throw new NotSupportedException();

    public override long Position { get => throw new NotSupportedException(); set => throw new NotSupportedException(); }

    /// <summary>Returns a token that is cancelled when the other end of a pipe, a socket or a terminal is closed. For a file it never is.</summary>
    public static CancellationToken WhenClosed(int descriptor)
    {
        var closed = new CancellationTokenSource();
        var thread = new Thread(() =>
        {
            // poll(2) reports errors and hang-ups without being asked for any event.
            while (Libc.Poll([new(descriptor, Events: 0)], 1, -1) < 0)
                if (Marshal.GetLastPInvokeError() != InterruptedError) return;
            closed.Cancel();
        });
        thread.IsBackground = true;
        thread.Start();
        return closed.Token;
    }

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        if (buffer.Length > _buffer.Length - _used) Flush();
        if (buffer.Length > _buffer.Length)
        {
            WriteOut(buffer);
            return;
        }

        buffer.CopyTo(_buffer.AsSpan(_used));
        _used += buffer.Length;
    }

    /// <exception cref="OutputClosedException">The reader has gone.</exception>
    /// <exception cref="IOException">The descriptor takes no more bytes.</exception>
    public override void Flush()
    {
        var pending = _used;
        _used = 0;
        WriteOut(_buffer.AsSpan(0, pending));
    }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    private void WriteOut(ReadOnlySpan<byte> bytes)
    {
        // Behind a gap, nothing may follow as if all were there.
        if (_failure is not null) throw new IOException(_failure);
        while (!bytes.IsEmpty)
        {
            var part = _writeBack.NextOf(bytes);
            var written = (int)Write(descriptor, part, part.Length);
            var error = written < 0 ? Marshal.GetLastPInvokeError() : _writeBack.OnWritten(written);
            if (error != 0 && !Judge(error)) return;
            bytes = bytes[Math.Max(0, written)..];
        }
    }

    /// <returns>False to give up without a word.</returns>
    private bool Judge(int error)
    {
        switch (error)
        {
            case InterruptedError:
                return true;
            case TryAgainError:
                // Another process made the shared descriptor non-blocking. Its flags are not ours to change, so this waits.
                _ = Libc.Poll([new(descriptor, WritableEvent)], 1, -1);
                return true;
            case var _ when dispensable:
                return false;
            case BrokenPipeError:
                throw new OutputClosedException();
            default:
                throw new IOException(_failure = $"cannot write the output: {Marshal.GetPInvokeErrorMessage(error)}");
        }
    }

    [LibraryImport("libc.so.6", EntryPoint = "write", SetLastError = true)]
    private static partial nint Write(int descriptor, ReadOnlySpan<byte> bytes, nint count);
}
