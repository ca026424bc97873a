using System.Runtime.InteropServices;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Replicas.Log;

/// <summary>
/// The payloads of one replica's log. The newest ones are in unmanaged memory, and older ones are known by their address in the WAL. The shard is the
/// only owner. Spans from here are valid until the next change.
/// </summary>
/// <remarks>
/// An entry's payload stays in memory until <see cref="ReleaseThrough"/>, and its address is known until <see cref="CompactThrough"/>. Payloads are
/// in chunks, which are freed with their last entry. So a log that keeps moving allocates nothing per entry. A large payload stays where it was
/// written for the WAL.
/// </remarks>
internal sealed unsafe class PayloadLog : IDisposable
{
    private const int MinChunkBytes = 4 << 10;
    private const int MaxChunkBytes = 256 << 10;

    private readonly List<Chunk> _chunks = [];
    private readonly Dictionary<LogIndex, ReadOnlyMemory<byte>> _large = [];

    /// <summary>The addresses of all entries. There may be many millions.</summary>
    private readonly PagedQueue<WalAddress> _addresses = new();

    /// <summary>The payloads of the newest entries, which are in memory.</summary>
    private readonly PagedQueue<Payload> _payloads = new();

    private int _chunksDropped;

    private struct Payload
    {
        /// <summary>This is null for a large payload.</summary>
        public byte* Start;

        public int Length;
        public int Chunk;
    }

    private struct Chunk
    {
        public byte* Memory;
        public int Capacity;
        public int Used;
        public int Live;
    }

    /// <summary>The index of the oldest entry with a known address. One past the end if there is none.</summary>
    public LogIndex FirstIndex { get; private set; } = new(1);

    public LogIndex LastIndex => End.Previous;

    /// <summary>How many bytes of memory the payloads take.</summary>
    public long MemoryBytes { get; private set; }

    /// <summary>The index of the oldest entry whose payload is still in memory. One past the end if there is none.</summary>
    public LogIndex FirstInMemory => FirstIndex + (ulong)(_addresses.Count - _payloads.Count);

    private LogIndex End => FirstIndex + (ulong)_addresses.Count;

    /// <summary>Adds the entry after <see cref="LastIndex"/>, with its payload in memory.</summary>
    public void Append(LogIndex index, ReadOnlySpan<byte> payload)
    {
        var start = Allocate(payload.Length, out var chunk);
        payload.CopyTo(new Span<byte>(start, payload.Length));
        Add(index, new Payload { Start = start, Length = payload.Length, Chunk = chunk });
    }

    /// <summary>As <see cref="Append(LogIndex, ReadOnlySpan{byte})"/>, without a copy.</summary>
    /// <param name="payload">The caller must not change it afterwards.</param>
    public void Append(LogIndex index, ReadOnlyMemory<byte> payload)
    {
        Add(index, default);
        _large.Add(index, payload);
        MemoryBytes += payload.Length;
    }

    /// <summary>Adds an entry of which only the address is known. Replay does this with applied entries.</summary>
    public void AppendAddress(LogIndex index, WalAddress address)
    {
        Invariant.Check(index == End && _payloads.Count == 0);
        _addresses.Add(address);
    }

    /// <summary>Adds the addresses that another log has of the entries before <see cref="FirstIndex"/>.</summary>
    public void Prepend(PayloadLog older)
    {
        for (; FirstIndex > older.FirstIndex; FirstIndex = FirstIndex.Previous) _addresses.AddFirst(older.AddressOf(FirstIndex.Previous));
    }

    public void SetAddress(LogIndex index, WalAddress address)
    {
        if (Contains(index)) _addresses[(int)(index - FirstIndex)] = address;
    }

    public WalAddress AddressOf(LogIndex index) => _addresses[(int)(index - FirstIndex)];

    public bool Contains(LogIndex index) => index >= FirstIndex && index < End;

    /// <summary>The payload, if it is in memory.</summary>
    public bool TryGet(LogIndex index, out ReadOnlySpan<byte> payload)
    {
        if (index < FirstInMemory || !Contains(index))
        {
            payload = default;
            return false;
        }

        ref var found = ref _payloads[(int)(index - FirstInMemory)];
        payload = found.Start == null ? _large[index].Span : new ReadOnlySpan<byte>(found.Start, found.Length);
        return true;
    }

    /// <summary>The payload of an entry that is in memory. The caller may keep it. It is copied if it is not large.</summary>
    public ReadOnlyMemory<byte> Keep(LogIndex index)
    {
        if (_large.TryGetValue(index, out var large)) return large;
        Invariant.Check(TryGet(index, out var payload));
        return payload.ToArray();
    }

    /// <summary>Returns the immutable array that holds the payload of a large entry, or null for other entries.</summary>
    public byte[]? LargeArrayOf(LogIndex index) =>
        _large.TryGetValue(index, out var large) && MemoryMarshal.TryGetArray(large, out var segment) ? segment.Array : null;

    /// <summary>Removes the entries from <paramref name="from"/> on, which conflict with the leader's log.</summary>
    public void TruncateFrom(LogIndex from)
    {
        while (_payloads.Count > 0 && LastIndex >= from)
        {
            Free(LastIndex, _payloads[^1]);
            _payloads.RemoveLast(1);
            _addresses.RemoveLast(1);
        }

        if (End > from) _addresses.RemoveLast((int)(End - LogIndex.Max(from, FirstIndex)));
    }

    /// <summary>Releases the payloads up to and including <paramref name="through"/>. They can still be read from the WAL.</summary>
    public void ReleaseThrough(LogIndex through)
    {
        while (_payloads.Count > 0 && FirstInMemory <= through)
        {
            Free(FirstInMemory, _payloads[0]);
            _payloads.RemoveFirst(1);
        }
    }

    /// <summary>Forgets the entries up to and including <paramref name="through"/>.</summary>
    public void CompactThrough(LogIndex through)
    {
        ReleaseThrough(through);
        if (through < FirstIndex) return;
        var first = LogIndex.Min(through.Next, End);
        _addresses.RemoveFirst((int)(first - FirstIndex));
        FirstIndex = first;
    }

    /// <summary>Empties the log. The next entry is <paramref name="next"/>.</summary>
    public void Reset(LogIndex next)
    {
        TruncateFrom(FirstIndex);
        FirstIndex = next;
    }

    public void Dispose()
    {
        foreach (var chunk in _chunks) NativeMemory.Free(chunk.Memory);
        _chunks.Clear();
        _large.Clear();
        _payloads.Clear();
        _addresses.Clear();
        MemoryBytes = 0;
    }

    private void Add(LogIndex index, in Payload payload)
    {
        Invariant.Check(index == End);
        _addresses.Add(default);
        _payloads.Add(payload);
    }

    private byte* Allocate(int length, out int chunkNumber)
    {
        if (_chunks.Count == 0 || _chunks[^1].Capacity - _chunks[^1].Used < length)
        {
            var grown = _chunks.Count == 0 ? MinChunkBytes : Math.Min(_chunks[^1].Capacity * 2, MaxChunkBytes);
            var capacity = Math.Max(grown, length);
            _chunks.Add(new Chunk { Memory = (byte*)NativeMemory.Alloc((nuint)capacity), Capacity = capacity });
            MemoryBytes += capacity;
        }

        ref var chunk = ref CollectionsMarshal.AsSpan(_chunks)[^1];
        var at = chunk.Memory + chunk.Used;
        chunk.Used += length;
        chunk.Live++;
        chunkNumber = _chunksDropped + _chunks.Count - 1;
        return at;
    }

    private void Free(LogIndex index, in Payload payload)
    {
        if (payload.Start == null)
        {
            if (_large.Remove(index, out var large)) MemoryBytes -= large.Length;
            return;
        }

        var position = payload.Chunk - _chunksDropped;
        ref var chunk = ref CollectionsMarshal.AsSpan(_chunks)[position];
        chunk.Live--;
        if (chunk.Live > 0) return;

        // The last chunk is used again from its start. Older ones are freed, but only from the front, so that their numbers have no gaps.
        if (position == _chunks.Count - 1 && chunk.Capacity <= MaxChunkBytes)
        {
            chunk.Used = 0;
            if (position > 0) return;
        }

        while (_chunks.Count > 1 && _chunks[0].Live == 0) DropOldestChunk();
    }

    private void DropOldestChunk()
    {
        NativeMemory.Free(_chunks[0].Memory);
        MemoryBytes -= _chunks[0].Capacity;
        _chunks.RemoveAt(0);
        _chunksDropped++;
    }
}
