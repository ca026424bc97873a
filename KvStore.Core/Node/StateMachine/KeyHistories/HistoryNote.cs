using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.StateMachine.KeyHistories;

/// <summary>
/// What may follow the operations of a Write or a Merge: u8 1 = purge, the author, and at feature level 4 u64 clock.
/// It stays behind them when a fast write becomes detached, so a merged write keeps its author and its time.
/// </summary>
/// <param name="IsPurge">Whether the entry drops the history of the key that it checks.</param>
internal readonly record struct HistoryNote(Author Author, bool IsPurge = false)
{
    /// <summary>The cluster time at which the write was accepted. 0 below feature level 4.</summary>
    public long ClockMs { get; init; }

    /// <summary>Returns the note of a write that this node accepts now.</summary>
    public static HistoryNote At(NodeContext node, Author? author) => new(author ?? Author.Unknown)
    {
        ClockMs = node.Topology.Level.Number < FeatureLevel.Sites ? 0 : Math.Max(1, node.Clock.WallMs),
    };

    public static HistoryNote Of(WriteOperations operations) =>
        operations.Trailer is { IsEmpty: false } trailer ? Decode(trailer) : new HistoryNote(Author.Unknown);

    public static bool IsWellFormed(ReadOnlySpan<byte> trailer)
    {
        try
        {
            if (!trailer.IsEmpty) Decode(trailer);
            return true;
        }
        catch (WireException)
        {
            return false;
        }
    }

    public byte[] Encode()
    {
        var buffer = SpareBuffers.Rent();
        var writer = new WireWriter(buffer);
        writer.Bool(IsPurge);
        Author.Encode(ref writer);
        if (ClockMs != 0) writer.UInt64((ulong)ClockMs);
        writer.Complete();
        var encoded = buffer.Written.ToArray();
        SpareBuffers.Return(buffer);
        return encoded;
    }

    private static HistoryNote Decode(ReadOnlySpan<byte> trailer)
    {
        var reader = new WireReader(trailer);
        var isPurge = reader.ReadBool();
        var note = new HistoryNote(Author.Decode(ref reader), isPurge);
        if (reader.Remaining > 0) note = note with { ClockMs = (long)reader.ReadUInt64() };
        reader.End();
        return note;
    }
}
