using System.Runtime.InteropServices;
using System.Text;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Input;

/// <summary>The part of an input that has been read and not used yet, as UTF-8, and where in the input that is.</summary>
internal sealed class TextWindow
{
    public const int InitialBytes = 128 << 10;

    private readonly Stream? _input;
    private byte[] _buffer;
    private Stream? _text;
    private int _start;
    private int _end;

    /// <param name="input">In any form that <see cref="TextInput"/> knows.</param>
    public TextWindow(Stream input) => (_input, _buffer) = (input, new byte[InitialBytes]);

    /// <summary>A window on a whole input in UTF-8. It is not copied, and never decompressed, so its size is all the memory that it takes.</summary>
    public TextWindow(ReadOnlyMemory<byte> text)
    {
        var bytes = MemoryMarshal.TryGetArray(text, out var segment) ? segment : text.ToArray();
        (_buffer, _start, _end) = (bytes.Array!, bytes.Offset, bytes.Offset + bytes.Count);
    }

    /// <summary>Valid until the next <see cref="FillAsync"/>.</summary>
    public ReadOnlyMemory<byte> Bytes => _buffer.AsMemory(_start.._end);

    /// <summary>How many bytes lie before the window.</summary>
    public long Position { get; private set; }

    /// <summary>The line on which the window begins, counted from 1.</summary>
    public long Line { get; private set; } = 1;

    public FormatException Failure(string cause) => new($"line {Line}: {cause}");

    public void Advance(int bytes)
    {
        Line += _buffer.AsSpan(_start, bytes).Count((byte)'\n');
        Position += bytes;
        _start += bytes;
    }

    /// <summary>Advances to a position, or to the end if that comes first.</summary>
    public async Task SkipToAsync(long position, CancellationToken cancellation)
    {
        while (Position < position && (_start < _end || await FillAsync(1, cancellation))) Advance((int)Math.Min(_end - _start, position - Position));
    }

    /// <summary>Reads until the window has the given number of bytes, or the input ends. False if nothing was added.</summary>
    /// <exception cref="FormatException">The input cannot be decompressed or decoded.</exception>
    public async ValueTask<bool> FillAsync(int bytes, CancellationToken cancellation)
    {
        var held = _end - _start;
        if (held >= bytes || _input is null) return false;
        var buffer = bytes > _buffer.Length ? new byte[bytes] : _buffer;
        Bytes.CopyTo(buffer);
        (_buffer, _start, _end) = (buffer, 0, held);
        try
        {
            // A read of a terminal or a pipe does not notice the token: it is left behind, and the process ends.
            _text ??= await TextInput.AsUtf8Async(_input, cancellation).WaitAsync(cancellation);
            while (_end < bytes && await _text.ReadAsync(_buffer.AsMemory(_end), cancellation).AsTask().WaitAsync(cancellation) is > 0 and var read)
                _end += read;
            return _end > held;
        }
        catch (InvalidDataException)
        {
            throw Failure("the gzip data is truncated or corrupt, here or further on; check the file with 'gzip -t'");
        }
        catch (DecoderFallbackException)
        {
            throw new FormatException(TextFile.Damaged);
        }
    }
}
