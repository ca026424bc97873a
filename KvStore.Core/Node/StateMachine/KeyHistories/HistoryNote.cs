using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.StateMachine.KeyHistories;

/// <summary>
/// What may follow the operations of a Write or a Merge: u8 1 = purge, then the author. It stays behind them when a
/// fast write becomes detached, so a merged write keeps its author.
/// </summary>
/// <param name="IsPurge">Whether the entry drops the history of the key that it checks.</param>
internal readonly record struct HistoryNote(Author Author, bool IsPurge = false)
{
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
        reader.End();
        return note;
    }
}
