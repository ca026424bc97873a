using System.Buffers;
using System.Globalization;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Identifies a conflict by its position in the journal of its partition. As text: <c>partition.index.operation</c>. It is also the body of the requests that
/// read and remove conflicts: u16 partition, u64 index, u16 operation.
/// </summary>
/// <param name="Index">The index of the log entry that found the conflict.</param>
/// <param name="Operation">The operation of this entry, from 0.</param>
internal readonly record struct ConflictId(ushort Partition, ulong Index, ushort Operation)
{
    /// <summary>The first position after this one.</summary>
    public ConflictId Next => Operation < ushort.MaxValue ? this with { Operation = (ushort)(Operation + 1) } : new ConflictId(Partition, Index + 1, 0);

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Partition}.{Index}.{Operation}");

    /// <summary>Reads the text form. Any other form is refused.</summary>
    public static bool TryParse(ReadOnlySpan<char> text, out ConflictId id)
    {
        id = default;
        Span<Range> parts = stackalloc Range[4];
        if (text.Split(parts, '.') != 3) return false;
        if (!ushort.TryParse(text[parts[0]], NumberStyles.None, CultureInfo.InvariantCulture, out var partition)) return false;
        if (!ulong.TryParse(text[parts[1]], NumberStyles.None, CultureInfo.InvariantCulture, out var index)) return false;
        if (!ushort.TryParse(text[parts[2]], NumberStyles.None, CultureInfo.InvariantCulture, out var operation)) return false;
        id = new ConflictId(partition, index, operation);
        return true;
    }

    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        Write(ref writer);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static ConflictId Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var id = Read(ref reader);
        reader.End();
        return id;
    }

    internal void Write(ref WireWriter writer)
    {
        writer.UInt16(Partition);
        writer.UInt64(Index);
        writer.UInt16(Operation);
    }

    internal static ConflictId Read(ref WireReader reader) => new(reader.ReadUInt16(), reader.ReadUInt64(), reader.ReadUInt16());
}
