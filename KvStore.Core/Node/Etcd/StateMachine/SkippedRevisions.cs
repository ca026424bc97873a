using System.Buffers.Binary;

namespace KvStore.Core.Node.Etcd.StateMachine;

/// <summary>
/// Revisions that an import has skipped. They changed nothing, so a running watch passes them. The system record 'j'
/// has the last few such ranges, in order.
/// <code>each: u64 after, u64 through</code>
/// </summary>
/// <param name="After">The newest revision before the jump.</param>
/// <param name="Through">The floor after it.</param>
internal readonly record struct SkippedRevisions(long After, long Through)
{
    private const int Size = 2 * sizeof(long);
    private const int MaxKept = 16;

    public static byte[] Key { get; } = "j"u8.ToArray();

    /// <summary>Returns the first range of the record that does not end before a revision.</summary>
    public static SkippedRevisions? FirstFrom(ReadOnlySpan<byte> record, long revision)
    {
        for (; record.Length >= Size; record = record[Size..])
        {
            var through = BinaryPrimitives.ReadInt64LittleEndian(record[sizeof(long)..]);
            if (through >= revision) return new(BinaryPrimitives.ReadInt64LittleEndian(record), through);
        }

        return null;
    }

    public byte[] AddTo(ReadOnlySpan<byte> record)
    {
        Span<byte> added = stackalloc byte[Size];
        BinaryPrimitives.WriteInt64LittleEndian(added, After);
        BinaryPrimitives.WriteInt64LittleEndian(added[sizeof(long)..], Through);
        return [.. record[Math.Max(0, record.Length - ((MaxKept - 1) * Size))..], .. added];
    }
}
