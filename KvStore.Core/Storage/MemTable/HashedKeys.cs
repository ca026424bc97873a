using System.Security.Cryptography;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage.MemTable;

/// <summary>
/// Keys in an arena, found by their hash. One writer, any number of readers without locks: a key is complete before a slot shows it, and none goes away.
/// </summary>
/// <remarks>
/// Extendible hashing (Fagin and others, 1979): the first bits of a hash's lower half choose a table in the directory, the last ones a slot in the
/// table. A full table is replaced by larger ones, and the others stay. So no insert moves all keys.
/// <para>Linear probing in a table. An address has 48 bits. A slot has that of a key, and above it 16 bits of the hash, so that a search hardly ever looks at
/// another key. In the same way, the address of a table and of the directory has the number of their bits above it, so that readers get both at once.</para>
/// </remarks>
internal sealed unsafe class HashedKeys
{
    private const int FirstBits = 4;
    private const int AddressBits = 48;
    private const ulong AddressMask = (1UL << AddressBits) - 1;

    /// <summary>Bytes. Of longer keys, XXH3 has weaker hashes: one can choose keys that collide with some seeds.</summary>
    private const int MaxHashedAtOnce = 240;

    /// <summary>
    /// New in each process, so that a client cannot choose keys that collide. It decides when a table is full, and so how large a memtable is. Simulations set
    /// it before there is any, because they have to be repeatable.
    /// </summary>
    internal static long Seed { get; set; } = BitConverter.ToInt64(RandomNumberGenerator.GetBytes(sizeof(long)));

    private readonly Arena _arena;
    private readonly Lock _sorting = new();
    private ulong _directory;
    private nint _last;
    private int _count;
    private SortedKeys _sorted = SortedKeys.None;
    private PrefixFilter? _prefixes;

    public HashedKeys(Arena arena)
    {
        _arena = arena;
        _directory = Create(0);
        Words(_directory)[0] = Create(FirstBits);
    }

    public int Count => _count;

    /// <summary>The key that came last. <see cref="MemKey.Before"/> leads to all others.</summary>
    public MemKey* Last => (MemKey*)Volatile.Read(ref _last);

    /// <summary>The newest record of the key that is not newer than <paramref name="at"/>, or null.</summary>
    public MemRecord* Find(ReadOnlySpan<byte> key, ulong at)
    {
        var hash = HashOf(key);
        SlotOf(TableOf(Volatile.Read(ref _directory), hash), hash, key, out var found);
        return found == null ? null : MemKey.Find(found, at);
    }

    /// <summary>Writer only.</summary>
    public void Put(ulong index, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RecordInfo info)
    {
        var hash = HashOf(key);
        var table = TableOf(_directory, hash);
        if (CountOf(table) >= 3UL << (BitsOf(table) - 2))
        {
            Grow(table);
            table = TableOf(_directory, hash);
        }

        var slot = SlotOf(table, hash, key, out var found);
        if (found != null)
        {
            MemKey.Add(found, _arena, index, value, info);
            return;
        }

        var added = MemKey.Create(_arena, key, index, value, info);
        added->Before = Last;
        added->Hash = (uint)hash;
        added->Number = ++_count;
        Volatile.Write(ref *slot, WithBits(added, hash >> AddressBits));
        Volatile.Write(ref _last, (nint)added);
        CountOf(table)++;
    }

    /// <summary>
    /// All keys in order. Those that came since the last call are sorted on the caller's thread. Others that ask
    /// meanwhile wait for the result. The writer's thread calls it only in a limited <see cref="CachedAttempt"/>.
    /// </summary>
    public SortedKeys Sort()
    {
        CachedAttempt.Spend(_sorted.CostThrough(Last));
        lock (_sorting) return _sorted = _sorted.Through(Last);
    }

    /// <inheritdoc cref="PrefixFilter.MayHaveKeyIn"/>
    public bool MayHaveKeyIn(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end) =>
        LazyInitializer.EnsureInitialized(ref _prefixes, static () => new PrefixFilter()).MayHaveKeyIn(Last, start, end);

    /// <summary>The hash of each part is the seed for the next one.</summary>
    private static ulong HashOf(ReadOnlySpan<byte> key)
    {
        var seed = Seed;
        for (; key.Length > MaxHashedAtOnce; key = key[MaxHashedAtOnce..]) seed = (long)StableHash.Of(key[..MaxHashedAtOnce], seed);
        return StableHash.Of(key, seed);
    }

    /// <summary>
    /// Moves the keys of a full table to two of its size, or to one of twice its size if the directory has as many words as the table. So both grow with the
    /// square root of the number of keys. Readers may use the old ones for as long as the arena lives.
    /// </summary>
    private void Grow(ulong full)
    {
        var bits = BitsOf(full);
        var places = PlacesOf(full);
        if (places.Length == 1 && BitsOf(_directory) < bits)
        {
            DoubleDirectory();
            places = PlacesOf(full);
        }

        var half = places.Length / 2;
        var low = Create(half > 0 ? bits : bits + 1);
        var high = half > 0 ? Create(bits) : low;
        var slots = Words(full);
        for (var at = 0; at < slots.Length; at++)
        {
            if (at + MemKey.Ahead < slots.Length) MemKey.Prefetch(AddressIn(slots[at + MemKey.Ahead]));
            var slot = slots[at];
            if (slot == 0) continue;
            var key = (MemKey*)AddressIn(slot);
            var table = (PlaceOf(_directory, key->Hash) & half) == 0 ? low : high;
            *SlotOf(table, (slot & ~AddressMask) | key->Hash, MemKey.Bytes(key), out _) = slot;
            CountOf(table)++;
        }

        for (var at = 0; at < places.Length; at++) Volatile.Write(ref places[at], at < half ? low : high);
    }

    private void DoubleDirectory()
    {
        var old = Words(_directory);
        var larger = Create(BitsOf(_directory) + 1);
        var places = Words(larger);
        for (var at = 0; at < places.Length; at++) places[at] = old[at / 2];
        Volatile.Write(ref _directory, larger);
    }

    /// <summary>The part of the directory that leads to a table. Its length is a power of two, and it begins at a multiple of it.</summary>
    private Span<ulong> PlacesOf(ulong table)
    {
        var all = Words(_directory);
        return all[all.IndexOf(table)..(all.LastIndexOf(table) + 1)];
    }

    /// <summary>An empty table or directory. The word before it counts the keys of a table.</summary>
    private ulong Create(int bits)
    {
        var bytes = sizeof(ulong) * (1 + (1 << bits));
        var words = (ulong*)_arena.Allocate(bytes);
        new Span<byte>(words, bytes).Clear();
        return WithBits(words + 1, (ulong)bits);
    }

    private static ulong TableOf(ulong directory, ulong hash) => Volatile.Read(ref ((ulong*)AddressIn(directory))[PlaceOf(directory, (uint)hash)]);

    private static int PlaceOf(ulong directory, uint hash) => (int)((ulong)hash >> (32 - BitsOf(directory)));

    /// <summary>Writer only.</summary>
    private static ref ulong CountOf(ulong table) => ref ((ulong*)AddressIn(table))[-1];

    /// <summary>The slot of a key, or the free one where it belongs.</summary>
    private static ulong* SlotOf(ulong table, ulong hash, ReadOnlySpan<byte> key, out MemKey* found)
    {
        var first = (ulong*)AddressIn(table);
        var mask = (1u << BitsOf(table)) - 1;
        for (var at = (uint)hash; ; at++)
        {
            var slot = Volatile.Read(ref first[at & mask]);
            found = (MemKey*)AddressIn(slot);
            if (found == null || ((slot ^ hash) < 1UL << AddressBits && MemKey.Bytes(found).SequenceEqual(key))) return &first[at & mask];
        }
    }

    private static ulong WithBits(void* address, ulong bits)
    {
        Invariant.Check((ulong)address <= AddressMask);
        return (bits << AddressBits) | (ulong)address;
    }

    private static void* AddressIn(ulong word) => (void*)(word & AddressMask);

    private static int BitsOf(ulong word) => (int)(word >> AddressBits);

    /// <summary>The slots of a table, or the tables of a directory.</summary>
    private static Span<ulong> Words(ulong word) => new(AddressIn(word), 1 << BitsOf(word));
}
