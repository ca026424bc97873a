using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.ExceptionServices;

namespace KvStore.Protocol.Links;

/// <summary>
/// The state of a link's <see cref="PipeReader"/>: the bytes that its reader has not consumed. It is not thread-safe, and never waits.
/// </summary>
/// <remarks>
/// Bytes never move, so a reader may keep them across awaits and threads until it advances. An array returns to the pool as soon as it is consumed, and the
/// pool gives a thread the array that it returned last. So an idle link holds no memory, and all links of an event loop mostly receive into the same array.
/// </remarks>
internal sealed class ReceiveBuffer
{
    /// <summary>The size of the smallest array.</summary>
    public const int MinBytes = 4 << 10;

    /// <summary>An array with less space counts as full.</summary>
    private const int MinSpace = 1 << 10;

    private Segment? _first;
    private Segment? _last;

    /// <summary>Saves an allocation for each read.</summary>
    private Segment? _spare;

    /// <summary>The array that <see cref="GetSpan"/> has rented, until <see cref="Commit"/>.</summary>
    private byte[]? _next;

    // These count the bytes since the link was opened.
    private long _consumed;
    private long _examined;
    private long _committed;

    private ExceptionDispatchInfo? _failure;
    private bool _isCanceled;
    private bool _isCompleted;

    /// <summary>Whether nothing more will be added.</summary>
    public bool HasEnded { get; private set; }

    public long UnexaminedBytes => _committed - _examined;

    /// <summary>The bytes since the link was opened.</summary>
    internal (long Consumed, long Received) Progress => (_consumed, _committed);

    /// <summary>Whether <see cref="TryRead"/> returns a result or throws.</summary>
    public bool IsReadable => UnexaminedBytes > 0 || _isCanceled || HasEnded;

    /// <summary>Returns space for more bytes. <see cref="Commit"/> must follow before any other call.</summary>
    /// <param name="bytes">The size of a new array, if one is needed.</param>
    public Span<byte> GetSpan(int bytes) =>
        _last is { Space.Length: >= MinSpace } last ? last.Space : _next ??= ArrayPool<byte>.Shared.Rent(Math.Max(bytes, MinBytes));

    /// <summary>Adds the first bytes of what <see cref="GetSpan"/> has returned.</summary>
    public void Commit(int bytes)
    {
        if (_next is { } array)
        {
            _next = null;
            if (bytes == 0) ArrayPool<byte>.Shared.Return(array);
            else Append(array);
        }

        _last?.Extend(bytes);
        _committed += bytes;
    }

    /// <summary>Nothing more will be added. Only the first call counts.</summary>
    /// <param name="failure">If there is one, reads throw it from now on.</param>
    public void End(Exception? failure = null)
    {
        if (!HasEnded && failure is not null) _failure = ExceptionDispatchInfo.Capture(failure);
        HasEnded = true;
    }

    /// <inheritdoc cref="PipeReader.CancelPendingRead"/>
    public void Cancel() => _isCanceled = true;

    /// <inheritdoc cref="PipeReader.TryRead"/>
    public bool TryRead(out ReadResult result)
    {
        result = default;
        if (!IsReadable) return false;
        if (_isCompleted) throw new InvalidOperationException("the reader of the link has completed");
        _failure?.Throw();
        var bytes = _first is null ? default : new ReadOnlySequence<byte>(_first, (int)(_consumed - _first.RunningIndex), _last!, _last!.Memory.Length);
        result = new ReadResult(bytes, _isCanceled, HasEnded);
        _isCanceled = false;
        return true;
    }

    /// <inheritdoc cref="PipeReader.AdvanceTo(SequencePosition, SequencePosition)"/>
    public void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        // The positions of an empty result have no segment.
        if (_isCompleted || consumed.GetObject() is not Segment from || examined.GetObject() is not Segment to) return;
        var (start, end) = (from.RunningIndex + consumed.GetInteger(), to.RunningIndex + examined.GetInteger());
        if (start < _consumed || end < start || end > _committed) throw new InvalidOperationException("the positions are not in the received bytes");
        (_consumed, _examined) = (start, end);
        Release();
    }

    /// <summary>The reader is done. This returns all memory.</summary>
    public void Complete()
    {
        _isCompleted = HasEnded = true;
        _consumed = _examined = _committed;
        Release();
    }

    private void Append(byte[] array)
    {
        var segment = _spare ?? new Segment();
        _spare = null;
        segment.Begin(array, _committed, _last);
        _first ??= segment;
        _last = segment;
    }

    private void Release()
    {
        while (_first is { } first && first.RunningIndex + first.Memory.Length <= _consumed)
        {
            _first = (Segment?)first.Next;
            if (_first is null) _last = null;
            first.Return();
            _spare = first;
        }
    }

    private sealed class Segment : ReadOnlySequenceSegment<byte>
    {
        private byte[] _array = [];

        public Span<byte> Space => _array.AsSpan(Memory.Length);

        public void Begin(byte[] array, long position, Segment? previous)
        {
            (_array, RunningIndex) = (array, position);
            previous?.Next = this;
        }

        public void Extend(int bytes) => Memory = _array.AsMemory(0, Memory.Length + bytes);

        public void Return()
        {
            ArrayPool<byte>.Shared.Return(_array);
            (_array, Memory, Next) = ([], default, null);
        }
    }
}
