using System.Runtime.InteropServices;
using System.Runtime.Intrinsics.X86;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.MemTable;

/// <summary>A key in an arena: this header, the bytes of the key, its first record. So a search that finds the key has mostly found the record, too.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 2)]
internal unsafe struct MemKey
{
    /// <summary>How many keys ahead the prefetch runs.</summary>
    public const int Ahead = 8;

    private nint _newest;

    /// <summary>The key that came before this one, or null.</summary>
    public MemKey* Before;

    /// <summary>The lower half.</summary>
    public uint Hash;

    /// <summary>1 for the first key, and so on.</summary>
    public int Number;
    private ushort _length;

    public static ReadOnlySpan<byte> Bytes(MemKey* key) => new(key + 1, key->_length);

    /// <summary>The newest record of the key that is not newer than an entry, or null.</summary>
    public static MemRecord* Find(MemKey* key, ulong at)
    {
        var record = (MemRecord*)Volatile.Read(ref key->_newest);
        while (record != null && record->Index > at) record = MemRecord.Older(record);
        return record;
    }

    /// <summary>Prefetches a key, which may be null. A reader of many keys would otherwise mostly wait for memory.</summary>
    public static void Prefetch(void* key)
    {
        if (Sse.IsSupported) Sse.Prefetch0(key);
    }

    /// <summary>Takes memory from the arena for a key and its first record. The caller fills in the fields.</summary>
    public static MemKey* Create(Arena arena, ReadOnlySpan<byte> bytes, ulong index, ReadOnlySpan<byte> value, in RecordInfo info)
    {
        var size = sizeof(MemKey) + bytes.Length;
        var record = MemRecord.Create(arena, size, null, index, value, info);
        var key = (MemKey*)((byte*)record - size);
        *key = new MemKey { _newest = (nint)record, _length = checked((ushort)bytes.Length) };
        bytes.CopyTo(new Span<byte>(key + 1, bytes.Length));
        return key;
    }

    /// <summary>Adds a record to a key. None of those that it has may be newer.</summary>
    public static void Add(MemKey* key, Arena arena, ulong index, ReadOnlySpan<byte> value, in RecordInfo info)
    {
        var older = (MemRecord*)key->_newest;
        Invariant.Check(older->Index <= index);
        Volatile.Write(ref key->_newest, (nint)MemRecord.Create(arena, 0, older, index, value, info));
    }
}
